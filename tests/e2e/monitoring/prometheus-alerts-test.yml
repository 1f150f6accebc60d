# For `promtool test rules`; test_web.py runs it.
rule_files:
  - ../../../etc/prometheus-alerts.yml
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
      - {series: 'collective_unplanned_failovers_total{job="collective", instance="a"}', values: 0x10 1x20}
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
      - {series: 'collective_unplanned_failovers_total{job="collective", instance="a"}', values: 0x10 1x10 2x10}
      - {series: 'collective_unplanned_failovers_total{job="collective", instance="b"}', values: 0x25 1x6}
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

  - name: three planned reboots of ten minutes
    interval: 1m
    input_series:
      - {series: 'up{job="collective", instance="a"}', values: 1x60}
      - {series: 'collective_quorum{job="collective", instance="a"}', values: 1x60}
      - {series: 'up{job="collective", instance="c"}', values: 1x4 0x9 1x4 0x9 1x4 0x9 1x15}
      - {series: 'collective_info{job="collective", instance="c", name="mgt3"}', values: 1x4 stale _x9 1x4 stale _x9 1x4 stale _x9 1x15}
      - {series: 'collective_member_draining{job="collective", instance="a", member="mgt3"}', values: 0x60}
      - {series: 'collective_member_shut_down{job="collective", instance="a", member="mgt3"}', values: 0x4 1x9 0x4 1x9 0x4 1x9 0x15}
      - {series: 'collective_member_active{job="collective", instance="a", member="mgt3"}', values: 1x4 0x9 1x4 0x9 1x4 0x9 1x15}
      - {series: 'collective_member_recent_failures{job="collective", instance="a", member="mgt3"}', values: 0x60}
      - {series: 'collective_finding{job="collective", instance="a", id="offline", member="mgt3", level="warning", silenced="false"}', values: _x5 1x9 stale _x4 1x9 stale _x4 1x9 stale}
      - {series: 'collective_finding{job="collective", instance="a", id="no_other_candidate", member="mgt1", level="warning", silenced="false"}', values: _x5 1x9 stale}
      - {series: 'collective_finding{job="collective", instance="a", id="etcd", level="warning", silenced="false"}', values: _x5 1x9 stale}
    promql_expr_test:
      - expr: group by (alertname) (max_over_time(ALERTS{alertstate="firing"}[2h]))
        eval_time: 60m
        exp_samples: []

  - name: a drain that is forgotten
    interval: 1m
    input_series:
      - {series: 'up{job="collective", instance="a"}', values: 1x60}
      - {series: 'collective_quorum{job="collective", instance="a"}', values: 1x60}
      - {series: 'collective_member_draining{job="collective", instance="a", member="mgt3"}', values: 0x4 1x55}
      - {series: 'collective_member_shut_down{job="collective", instance="a", member="mgt3"}', values: 0x60}
      - {series: 'collective_finding{job="collective", instance="a", id="draining", member="mgt3", level="warning", silenced="false"}', values: _x5 1x55}
    promql_expr_test:
      - expr: group by (alertname) (max_over_time(ALERTS{alertstate="firing"}[2h]))
        eval_time: 35m
        exp_samples: []
      - expr: group by (alertname) (max_over_time(ALERTS{alertstate="firing"}[2h]))
        eval_time: 45m
        exp_samples:
          - {labels: '{alertname="CollectiveDegraded"}', value: 1}

  - name: a server that does not return from its reboot
    interval: 1m
    input_series:
      - {series: 'up{job="collective", instance="a"}', values: 1x60}
      - {series: 'collective_quorum{job="collective", instance="a"}', values: 1x60}
      - {series: 'up{job="collective", instance="c"}', values: 1x4 0x55}
      - {series: 'collective_info{job="collective", instance="c", name="mgt3"}', values: 1x4 stale}
      - {series: 'collective_member_draining{job="collective", instance="a", member="mgt3"}', values: 0x60}
      - {series: 'collective_member_shut_down{job="collective", instance="a", member="mgt3"}', values: 0x4 1x55}
      - {series: 'collective_finding{job="collective", instance="a", id="offline", member="mgt3", level="warning", silenced="false"}', values: _x5 1x55}
    promql_expr_test:
      - expr: group by (alertname) (max_over_time(ALERTS{alertstate="firing"}[2h]))
        eval_time: 33m
        exp_samples: []
      - expr: group by (alertname) (max_over_time(ALERTS{alertstate="firing"}[2h]))
        eval_time: 45m
        exp_samples:
          - {labels: '{alertname="CollectiveAgentDown"}', value: 1}
          - {labels: '{alertname="CollectiveDegraded"}', value: 1}

  - name: maintenance hides no other member and nothing critical
    interval: 1m
    input_series:
      - {series: 'up{job="collective", instance="a"}', values: 1x60}
      - {series: 'collective_quorum{job="collective", instance="a"}', values: 1x60}
      - {series: 'collective_member_draining{job="collective", instance="a", member="mgt3"}', values: 0x4 1x20}
      - {series: 'collective_finding{job="collective", instance="a", id="offline", member="mgt2", level="warning", silenced="false"}', values: _x5 1x20}
      - {series: 'collective_finding{job="collective", instance="a", id="orphaned", level="critical", silenced="false"}', values: _x5 1x20}
    promql_expr_test:
      - expr: group by (alertname) (max_over_time(ALERTS{alertstate="firing"}[2h]))
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="CollectiveCritical"}', value: 1}
          - {labels: '{alertname="CollectiveDegraded"}', value: 1}

  - name: a rolling upgrade that is not finished
    interval: 1m
    input_series:
      - {series: 'up{job="collective", instance="a"}', values: 1x60}
      - {series: 'collective_quorum{job="collective", instance="a"}', values: 1x60}
      - {series: 'collective_finding{job="collective", instance="a", id="config_differs", level="warning", silenced="false"}', values: _x5 1x55}
    promql_expr_test:
      - expr: group by (alertname) (max_over_time(ALERTS{alertstate="firing"}[2h]))
        eval_time: 35m
        exp_samples: []
      - expr: group by (alertname) (max_over_time(ALERTS{alertstate="firing"}[2h]))
        eval_time: 45m
        exp_samples:
          - {labels: '{alertname="CollectiveDegraded"}', value: 1}

  - name: a member fails for one minute in three
    interval: 1m
    input_series:
      - {series: 'up{job="collective", instance="a"}', values: 1x60}
      - {series: 'collective_quorum{job="collective", instance="a"}', values: 1x60}
      - {series: 'collective_member_recent_failures{job="collective", instance="a", member="mgt3"}', values: 0x1 1x2 2x2 3x2}
    promql_expr_test:
      - expr: group by (alertname) (max_over_time(ALERTS{alertstate="firing"}[2h]))
        eval_time: 7m
        exp_samples: []
      - expr: group by (alertname) (max_over_time(ALERTS{alertstate="firing"}[2h]))
        eval_time: 9m
        exp_samples:
          - {labels: '{alertname="CollectiveMemberFlapping"}', value: 1}

  - name: a server keeps rebooting in order
    interval: 1m
    input_series:
      - {series: 'up{job="collective", instance="a"}', values: 1x60}
      - {series: 'collective_quorum{job="collective", instance="a"}', values: 1x60}
      - {series: 'up{job="collective", instance="c"}', values: 1 1 0 1 1 0 1 1 0 1 1 0 1 1 0 1 1 0}
      - {series: 'collective_info{job="collective", instance="c", name="mgt3"}', values: 1 1 stale 1 1 stale 1 1 stale 1 1 stale 1 1 stale 1 1 stale}
      - {series: 'collective_member_active{job="collective", instance="a", member="mgt3"}', values: 1 1 0 1 1 0 1 1 0 1 1 0 1 1 0 1 1 0}
      - {series: 'collective_member_draining{job="collective", instance="a", member="mgt3"}', values: 0x18}
      - {series: 'collective_member_shut_down{job="collective", instance="a", member="mgt3"}', values: 0 0 1 0 0 1 0 0 1 0 0 1 0 0 1 0 0 1}
    promql_expr_test:
      - expr: group by (alertname) (max_over_time(ALERTS{alertstate="firing"}[2h]))
        eval_time: 12m
        exp_samples: []
      - expr: group by (alertname) (max_over_time(ALERTS{alertstate="firing"}[2h]))
        eval_time: 17m
        exp_samples:
          - {labels: '{alertname="CollectiveMemberFlapping"}', value: 1}

  - name: quorum comes and goes
    interval: 1m
    input_series:
      - {series: 'up{job="collective", instance="a"}', values: 1x20}
      - {series: 'collective_quorum{job="collective", instance="a"}', values: 1x20}
      - {series: 'collective_quorum{job="collective", instance="c"}', values: 1 1 0 1 1 0 1 1 0 1 1 0 1 1 0 1 1 0}
    promql_expr_test:
      - expr: group by (alertname) (max_over_time(ALERTS{alertstate="firing"}[2h]))
        eval_time: 12m
        exp_samples: []
      - expr: group by (alertname) (max_over_time(ALERTS{alertstate="firing"}[2h]))
        eval_time: 17m
        exp_samples:
          - {labels: '{alertname="CollectiveAgentFlapping"}', value: 1}

  - name: a warning comes and goes
    interval: 1m
    input_series:
      - {series: 'up{job="collective", instance="a"}', values: 1x60}
      - {series: 'collective_quorum{job="collective", instance="a"}', values: 1x60}
      - {series: 'collective_finding{job="collective", instance="a", id="member_port", member="mgt2", level="warning", silenced="false"}', values: 1 1 stale _ 1 1 stale _ 1 1 stale _ 1 1 stale _ 1 1 stale _ 1 1 stale _}
    promql_expr_test:
      - expr: group by (alertname) (max_over_time(ALERTS{alertstate="firing"}[2h]))
        eval_time: 12m
        exp_samples: []
      - expr: group by (alertname) (max_over_time(ALERTS{alertstate="firing"}[2h]))
        eval_time: 22m
        exp_samples:
          - {labels: '{alertname="CollectiveRecurringFinding"}', value: 1}
