# Prometheus's alerting rules for the collective; see monitoring.md. Each collective needs a job of its own, whose name
# begins with "collective". All members report the same findings, so the rules merge their reports into one alert.
groups:
  - name: collective
    rules:
      # A member without quorum has old facts. The others report it as offline.
      - record: collective:member_away
        expr: |
          max by (job, member) (
            (collective_member_draining == 1 or collective_member_shut_down or collective_member_draining)
            unless on (job, instance) collective_quorum == 0)

      # The first 30 minutes after a member was drained or shut down. One that is forgotten is reported after that.
      - record: collective:maintenance
        expr: collective:member_away == 1 and min_over_time(collective:member_away[30m]) == 0

      # The findings that count. Left out are those about a member in maintenance, what follows from its absence, and
      # for 30 minutes the differences that a rolling upgrade causes.
      - record: collective:finding
        expr: |
          max by (job, id, member, level) (
            collective_finding{level!="notice", silenced="false"}
            unless on (job, instance) collective_quorum == 0
            unless on (job, instance, id, member, level) (
              (collective_finding{level="warning"} and on (job, member) collective:maintenance)
              or (collective_finding{level="warning", id=~"etcd|tolerance|no_other_candidate|waiting"}
                and on (job) collective:maintenance)
              or (collective_finding{id=~"unreported|config_differs"}
                unless on (job, id) collective_finding offset 30m)))

      - alert: CollectiveUnreachable
        expr: max by (job) (up{job=~"collective.*"}) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: No agent of {{ $labels.job }} answers
          description: Check the servers, collectived.service and status.listen.

      - alert: CollectiveAgentDown
        expr: |
          (up{job=~"collective.*"} == 0 and on (job) max by (job) (up) == 1)
          unless on (job, instance) (
            label_replace(last_over_time(collective_info[1h]), "member", "$1", "name", "(.*)")
            and on (job, member) collective:maintenance)
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: The agent at {{ $labels.instance }} does not answer
          description: Check the server, collectived.service and status.listen.

      - alert: CollectiveNoQuorum
        expr: max by (job) (collective_quorum unless on (job, instance) collective_finding{id="standalone"}) == 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: No member of {{ $labels.job }} has quorum
          description: Nothing can be changed, and no node fails over. collective status names the missing servers.

      - alert: CollectiveCritical
        expr: max by (job, id, member) (collective:finding{level="critical"})
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Finding {{ $labels.id }}{{ with $labels.member }} on {{ . }}{{ end }}
          description: collective status has the details and the remedy.

      - alert: CollectiveDegraded
        expr: max by (job, id, member) (collective:finding{level="warning"})
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Finding {{ $labels.id }}{{ with $labels.member }} on {{ . }}{{ end }}
          description: collective status has the details and the remedy.

      # The next three report what never lasts long enough for the rules above. The second term here is for a server
      # that keeps rebooting in order.
      - alert: CollectiveMemberFlapping
        expr: |
          max by (job, member) (collective_member_recent_failures) >= 3
          or (max by (job, member) (resets(collective_member_active[1h])) >= 5
            unless on (job, member) max_over_time(collective_member_draining[10m]) == 1)
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.member }} went offline {{ $value }} times within an hour"
          description: collective history has the times. Check its power, network and load, or raise member.ttl.

      - alert: CollectiveAgentFlapping
        expr: |
          (resets(up{job=~"collective.*"}[1h]) >= 5 or resets(collective_quorum[1h]) >= 5)
          unless on (job, instance) (
            label_replace(last_over_time(collective_info[1h]), "member", "$1", "name", "(.*)")
            and on (job, member) (collective:maintenance or ALERTS{alertname="CollectiveMemberFlapping"}))
        labels:
          severity: warning
        annotations:
          summary: The agent at {{ $labels.instance }} was down or lost quorum {{ $value }} times within an hour
          description: See journalctl -u collectived there, and check the network.

      # Each of these ids appears for a moment whenever a server reboots.
      - alert: CollectiveRecurringFinding
        expr: |
          count_over_time((
            collective:finding{id!~"offline|draining|etcd|tolerance|no_other_candidate|waiting|no_leader|unknown"}
            unless collective:finding offset 1m)[1h:1m]) >= 5
        labels:
          severity: warning
        annotations:
          summary: Finding {{ $labels.id }}{{ with $labels.member }} on {{ . }}{{ end }} keeps returning
          description: collective status has the details and the remedy while it lasts.

      - alert: CollectiveFrequentFailovers
        expr: round(sum by (job) (increase(collective_unplanned_failovers_total[1h]))) >= 3
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} failovers within an hour"
          description: collective history names the members. Check their network and load, or raise member.ttl.

      - alert: CollectiveSlowWrites
        expr: |
          histogram_quantile(0.5, sum by (job, le) (rate(collective_write_duration_seconds_bucket[10m]))) > 2.5
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Half of all changes take longer than 2.5 s
          description: Check the disks of etcd and the network between its members.
