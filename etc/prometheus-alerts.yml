# Prometheus's alerting rules for the collective; see monitoring.md. Each collective needs a job of its own, whose name
# begins with "collective". All members report the same findings, so the rules merge their reports into one alert.
groups:
  - name: collective
    rules:
      - alert: CollectiveUnreachable
        expr: max by (job) (up{job=~"collective.*"}) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: No agent of {{ $labels.job }} answers
          description: Check the servers, collectived.service and status.listen.

      - alert: CollectiveAgentDown
        expr: up{job=~"collective.*"} == 0 and on (job) max by (job) (up) == 1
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

      # A member without quorum has old findings. The others report it as offline.
      - alert: CollectiveCritical
        expr: |
          max by (job, id, member) (
            collective_finding{level="critical", silenced="false"} unless on (job, instance) collective_quorum == 0)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Finding {{ $labels.id }}{{ with $labels.member }} on {{ . }}{{ end }}
          description: collective status has the details and the remedy.

      - alert: CollectiveDegraded
        expr: |
          max by (job, id, member) (
            collective_finding{level="warning", silenced="false"} unless on (job, instance) collective_quorum == 0)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Finding {{ $labels.id }}{{ with $labels.member }} on {{ . }}{{ end }}
          description: collective status has the details and the remedy.

      - alert: CollectiveFrequentFailovers
        expr: round(sum by (job) (increase(collective_failovers_total[1h]))) >= 3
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
