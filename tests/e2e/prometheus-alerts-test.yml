# For `promtool test rules`; test_web.py runs it.
rule_files:
  - ../../etc/prometheus-alerts.yml
evaluation_interval: 30s

tests:
  - name: a healthy site, a fresh server, and a target of another job
    interval: 1m
    input_series:
      - {series: 'up{job="collective", instance="a"}', values: 1x30}
      - {series: 'up{job="node", instance="a"}', values: 0x30}
      - {series: 'collective_quorum{job="collective", instance="a"}', values: 1x30}
      - {series: 'collective_quorum{job="collective-new", instance="n"}', values: 0x30}
      - {series: 'collective_finding{job="collective-new", instance="n", id="standalone", level="notice", silenced="false"}', values: 1x30}
      - {series: 'collective_finding{job="collective", instance="a", id="paused", level="warning", silenced="true"}', values: 1x30}
      - {series: 'collective_finding{job="collective", instance="a", id="cache", level="notice", silenced="false"}', values: 1x30}
      - {series: 'collective_failovers_total{job="collective", instance="a"}', values: 0x10 1x20}
      - {series: 'collective_write_duration_seconds_bucket{job="collective", instance="a", le="2.5"}', values: 0+9x30}
      - {series: 'collective_write_duration_seconds_bucket{job="collective", instance="a", le="5"}', values: 0+10x30}
      - {series: 'collective_write_duration_seconds_bucket{job="collective", instance="a", le="+Inf"}', values: 0+10x30}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 30m, exp_samples: []}

  - name: one server of three is down
    interval: 1m
    input_series:
      - {series: 'up{job="collective", instance="a"}', values: 1x10}
      - {series: 'up{job="collective", instance="b"}', values: 1x10}
      - {series: 'up{job="collective", instance="c"}', values: 0x10}
      - {series: 'collective_finding{job="collective", instance="a", id="offline", member="mgt3", level="warning", silenced="false"}', values: 1x10}
      - {series: 'collective_finding{job="collective", instance="b", id="offline", member="mgt3", level="warning", silenced="false"}', values: 1x10}
      - {series: 'collective_finding{job="collective", instance="a", id="orphaned", level="critical", silenced="false"}', values: 1x10}
      - {series: 'collective_finding{job="collective", instance="b", id="orphaned", level="critical", silenced="false"}', values: 1x10}
    alert_rule_test:
      - {alertname: CollectiveAgentDown, eval_time: 1m}
      - {alertname: CollectiveDegraded, eval_time: 4m}
      - {alertname: CollectiveUnreachable, eval_time: 6m}
      - alertname: CollectiveAgentDown
        eval_time: 3m
        exp_alerts:
          - exp_labels: {job: collective, instance: c, severity: warning}
            exp_annotations:
              summary: The agent at c does not answer
              description: Check the server, collectived.service and status.listen.
      - alertname: CollectiveDegraded
        eval_time: 6m
        exp_alerts:
          - exp_labels: {job: collective, id: offline, member: mgt3, severity: warning}
            exp_annotations:
              summary: Finding offline on mgt3
              description: collective status has the details and the remedy.
      - alertname: CollectiveCritical
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: collective, id: orphaned, severity: critical}
            exp_annotations:
              summary: Finding orphaned
              description: collective status has the details and the remedy.

  - name: one member is cut off, and after five minutes quorum is lost
    interval: 1m
    input_series:
      - {series: 'collective_quorum{job="collective", instance="a"}', values: 1x4 0x5}
      - {series: 'collective_quorum{job="collective", instance="b"}', values: 0x10}
      - {series: 'collective_finding{job="collective", instance="b", id="quorum", level="critical", silenced="false"}', values: 1x10}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}
    alert_rule_test:
      - alertname: CollectiveNoQuorum
        eval_time: 6m
        exp_alerts:
          - exp_labels: {job: collective, severity: critical}
            exp_annotations:
              summary: No member of collective has quorum
              description: Nothing can be changed, and no node fails over. collective status names the missing servers.

  - name: all servers are down
    interval: 1m
    input_series:
      - {series: 'up{job="collective", instance="a"}', values: 0x5}
      - {series: 'up{job="collective", instance="b"}', values: 0x5}
    alert_rule_test:
      - {alertname: CollectiveAgentDown, eval_time: 4m}
      - alertname: CollectiveUnreachable
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: collective, severity: critical}
            exp_annotations:
              summary: No agent of collective answers
              description: Check the servers, collectived.service and status.listen.

  - name: failovers by two leaders, and slow writes
    interval: 1m
    input_series:
      - {series: 'collective_failovers_total{job="collective", instance="a"}', values: 0x10 1x10 2x10}
      - {series: 'collective_failovers_total{job="collective", instance="b"}', values: 0x25 1x6}
      - {series: 'collective_write_duration_seconds_bucket{job="collective", instance="a", le="2.5"}', values: 0+1x30}
      - {series: 'collective_write_duration_seconds_bucket{job="collective", instance="a", le="5"}', values: 0+10x30}
      - {series: 'collective_write_duration_seconds_bucket{job="collective", instance="a", le="+Inf"}', values: 0+10x30}
    alert_rule_test:
      - {alertname: CollectiveFrequentFailovers, eval_time: 24m}
      - alertname: CollectiveFrequentFailovers
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: collective, severity: warning}
            exp_annotations:
              summary: 3 failovers within an hour
              description: collective history names the members. Check their network and load, or raise member.ttl.
      - alertname: CollectiveSlowWrites
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: collective, severity: warning}
            exp_annotations:
              summary: Half of all changes take longer than 2.5 s
              description: Check the disks of etcd and the network between its members.
