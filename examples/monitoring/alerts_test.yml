# promtool test rules alerts_test.yml. Each test lists all alerts that fire within 15 minutes.
rule_files: [alerts.yml]
evaluation_interval: 15s
tests:
  - name: a short restart of a replica alerts nobody
    interval: 15s
    input_series:
      - {series: 'up{job="tanist", database="app", instance="a"}', values: 1x60}
      - {series: 'tanist_takes_writes{job="tanist", database="app", instance="a"}', values: 1x60}
      - {series: 'up{job="tanist", database="app", instance="b"}', values: 1 0 0 1x60}
      - {series: 'tanist_replica_connected{job="tanist", database="app", instance="a"}', values: 1 0 0 1x60}
      - {series: 'tanist_degraded{job="tanist", database="app", instance="a"}', values: 0 1 1 0x60}
    promql_expr_test:
      - expr: group by (alertname) (max_over_time(ALERTS{alertstate="firing"}[15m]))
        eval_time: 15m
        exp_samples: []

  - name: a switchover is only noted, though one scrape sees two primaries
    interval: 15s
    input_series:
      - {series: 'up{job="tanist", database="app", instance="a"}', values: 1x60}
      - {series: 'tanist_takes_writes{job="tanist", database="app", instance="a"}', values: 1x20 0x40}
      - {series: 'tanist_takes_writes{job="tanist", database="app", instance="b"}', values: 0x19 1x41}
      - {series: 'tanist_epoch{job="tanist", database="app", instance="b"}', values: 1x20 2x40}
    promql_expr_test:
      - expr: group by (alertname) (max_over_time(ALERTS{alertstate="firing"}[15m]))
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="TanistNewEpoch"}', value: 1}

  - name: the primary of another database does not hide a dead one
    interval: 15s
    input_series:
      - {series: 'up{job="tanist", database="app", instance="a"}', values: 0x60}
      - {series: 'tanist_takes_writes{job="tanist", database="app", instance="b"}', values: 0x60}
      - {series: 'tanist_takes_writes{job="tanist", database="other", instance="x"}', values: 1x60}
    promql_expr_test:
      - expr: group by (alertname) (max_over_time(ALERTS{alertstate="firing"}[15m]))
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="TanistDaemonDown"}', value: 1}
          - {labels: '{alertname="TanistNoPrimary"}', value: 1}

  - name: two primaries that last
    interval: 15s
    input_series:
      - {series: 'up{job="tanist", database="app", instance="a"}', values: 1x60}
      - {series: 'tanist_takes_writes{job="tanist", database="app", instance="a"}', values: 1x60}
      - {series: 'tanist_takes_writes{job="tanist", database="app", instance="b"}', values: 1x60}
    promql_expr_test:
      - expr: group by (alertname) (max_over_time(ALERTS{alertstate="firing"}[15m]))
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="TanistTwoPrimaries"}', value: 1}

  - name: a lost replica is away, not behind
    interval: 15s
    input_series:
      - {series: 'up{job="tanist", database="app", instance="a"}', values: 1x60}
      - {series: 'tanist_takes_writes{job="tanist", database="app", instance="a"}', values: 1x60}
      - {series: 'tanist_replica_connected{job="tanist", database="app", instance="a"}', values: 0x60}
      - {series: 'tanist_replica_lag_seconds{job="tanist", database="app", instance="a"}', values: 0+15x60}
      - {series: 'tanist_at_risk_seconds{job="tanist", database="app", instance="a"}', values: 0+15x60}
      - {series: 'tanist_degraded{job="tanist", database="app", instance="a"}', values: 1x60}
    promql_expr_test:
      - expr: group by (alertname) (max_over_time(ALERTS{alertstate="firing"}[15m]))
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="TanistReplicaAway"}', value: 1}
          - {labels: '{alertname="TanistDataAtRisk"}', value: 1}
          - {labels: '{alertname="TanistCommitsUnconfirmed"}', value: 1}

  - name: a slow replica is behind
    interval: 15s
    input_series:
      - {series: 'up{job="tanist", database="app", instance="a"}', values: 1x60}
      - {series: 'tanist_takes_writes{job="tanist", database="app", instance="a"}', values: 1x60}
      - {series: 'tanist_replica_connected{job="tanist", database="app", instance="a"}', values: 1x60}
      - {series: 'tanist_replica_lag_seconds{job="tanist", database="app", instance="a"}', values: 0+5x60}
    promql_expr_test:
      - expr: group by (alertname) (max_over_time(ALERTS{alertstate="firing"}[15m]))
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="TanistReplicaBehind"}', value: 1}

  - name: a replica that connects again and again, and gets nothing, is behind
    interval: 1m
    input_series:
      - {series: 'up{job="tanist", database="app", instance="a"}', values: 1x15}
      - {series: 'tanist_takes_writes{job="tanist", database="app", instance="a"}', values: 1x15}
      - {series: 'tanist_replica_connected{job="tanist", database="app", instance="a"}', values: 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1}
      - {series: 'tanist_replica_lag_seconds{job="tanist", database="app", instance="a"}', values: 0+60x15}
    promql_expr_test:
      - expr: group by (alertname) (max_over_time(ALERTS{alertstate="firing"}[15m]))
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="TanistReplicaBehind"}', value: 1}

  - name: what a node reports is passed on
    interval: 15s
    input_series:
      - {series: 'up{job="tanist", database="app", instance="a"}', values: 1x60}
      - {series: 'tanist_takes_writes{job="tanist", database="app", instance="a"}', values: 1x60}
      - {series: 'tanist_problem{job="tanist", database="app", instance="a"}', values: 1x60}
      - {series: 'tanist_databases_with_problem{job="tanist", database="app", instance="a"}', values: 2x60}
      - {series: 'tanist_question{job="tanist", database="app", instance="a"}', values: 1x60}
      - {series: 'tanist_alarm{job="tanist", database="app", instance="a"}', values: 1x60}
      - {series: 'tanist_differing_pages{job="tanist", database="app", instance="a"}', values: 1x60}
      - {series: 'tanist_bypassed_seconds_ago{job="tanist", database="app", instance="a"}', values: 0+15x60}
      - {series: 'tanist_archive_failing{job="tanist", database="app", instance="a"}', values: 1x60}
    promql_expr_test:
      - expr: group by (alertname) (max_over_time(ALERTS{alertstate="firing"}[15m]))
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="TanistProblem"}', value: 1}
          - {labels: '{alertname="TanistDatabaseNotReplicated"}', value: 1}
          - {labels: '{alertname="TanistSecurityAlarm"}', value: 1}
          - {labels: '{alertname="TanistDivergedCommits"}', value: 1}
          - {labels: '{alertname="TanistCopiesDiffer"}', value: 1}
          - {labels: '{alertname="TanistExtensionBypassed"}', value: 1}
          - {labels: '{alertname="TanistArchiveFails"}', value: 1}

  - name: a successor without an archive is noticed, and one with an archive is not
    interval: 15s
    input_series:
      - {series: 'tanist_archive_failing{job="tanist", database="app", instance="a"}', values: 0x4 stale}
      - {series: 'tanist_takes_writes{job="tanist", database="app", instance="b"}', values: 0x4 1x56}
      - {series: 'tanist_archive_failing{job="tanist", database="shop", instance="c"}', values: 0x4 stale}
      - {series: 'tanist_archive_failing{job="tanist", database="shop", instance="d"}', values: _x5 0x56}
      - {series: 'tanist_takes_writes{job="tanist", database="shop", instance="d"}', values: 0x4 1x56}
    promql_expr_test:
      - expr: group by (instance) (max_over_time(ALERTS{alertname="TanistArchiveEnded", alertstate="firing"}[15m]))
        eval_time: 15m
        exp_samples:
          - {labels: '{instance="b"}', value: 1}

  - name: a successor without the ack, and its failed hook, are noticed
    interval: 15s
    input_series:
      - {series: 'tanist_commits_wait{job="tanist", database="app", instance="a"}', values: 1x4 stale}
      - {series: 'tanist_commits_wait{job="tanist", database="app", instance="b"}', values: _x5 0x56}
      - {series: 'tanist_takes_writes{job="tanist", database="app", instance="b"}', values: 0x4 1x56}
      - {series: 'tanist_hook_failed{job="tanist", database="app", instance="b"}', values: 0x4 1x56}
      - {series: 'tanist_commits_wait{job="tanist", database="shop", instance="c"}', values: 0x60}
      - {series: 'tanist_takes_writes{job="tanist", database="shop", instance="c"}', values: 1x60}
    promql_expr_test:
      - expr: group by (alertname, instance) (ALERTS{alertname=~"TanistAckEnded|TanistHookFailed", alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="TanistAckEnded", instance="b"}', value: 1}
          - {labels: '{alertname="TanistHookFailed", instance="b"}', value: 1}

  - name: records that the archive has missed
    interval: 15s
    input_series:
      - {series: 'up{job="tanist", database="app", instance="a"}', values: 1x60}
      - {series: 'tanist_takes_writes{job="tanist", database="app", instance="a"}', values: 1x60}
      - {series: 'tanist_archive_lost_records_total{job="tanist", database="app", instance="a"}', values: 0x20 22x40}
    promql_expr_test:
      - expr: group by (alertname) (max_over_time(ALERTS{alertstate="firing"}[15m]))
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="TanistArchiveHasGap"}', value: 1}

  - name: silence is not health
    interval: 15s
    input_series: []
    promql_expr_test:
      - expr: group by (alertname) (max_over_time(ALERTS{alertstate="firing"}[15m]))
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="TanistNotScraped"}', value: 1}

  - name: a removed replica and a forgotten hold are noticed, though the primary is well
    interval: 1m
    input_series:
      - {series: 'up{job="tanist", database="app", instance="a"}', values: 1x70}
      - {series: 'tanist_takes_writes{job="tanist", database="app", instance="a"}', values: 1x70}
      - {series: 'tanist_role{role="replica", instance="b"}', values: 1x70}
      - {series: 'tanist_role{role="replica", instance="c"}', values: 1x70}
      - {series: 'tanist_lag_seconds{instance="c"}', values: 0x70}
      - {series: 'tanist_held{instance="c"}', values: 1x70}
    promql_expr_test:
      - expr: group by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 65m
        exp_samples:
          - {labels: '{alertname="TanistReplicaAlone", instance="b"}', value: 1}
          - {labels: '{alertname="TanistReplicaHeld", instance="c"}', value: 1}
