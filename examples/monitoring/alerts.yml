# Alert rules for Prometheus. They need the job name and the label `database` of prometheus.yml.
groups:
  - name: tanist
    rules:
      - alert: TanistDaemonDown
        expr: up{job="tanist"} == 0 or tanist_daemon_alive == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "tanistd on {{ $labels.instance }} does not answer"
          description: "Start it, or repair the network to it."

      - alert: TanistNotScraped
        expr: absent(up{job="tanist"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Prometheus watches no tanistd"
          description: "Name the job tanist, as prometheus.yml does."

      - alert: TanistNoPrimary
        expr: group by (database) (up{job="tanist"}) unless on (database) tanist_takes_writes == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "No node of {{ $labels.database }} takes writes"
          description: "Run tanist status on a node that lives."

      - alert: TanistTwoPrimaries
        expr: sum by (database) (tanist_takes_writes) > 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Several nodes of {{ $labels.database }} take writes"
          description: "Run tanist fence on the one with the lower epoch."

      - alert: TanistNewEpoch
        expr: max by (database) (tanist_epoch) > max by (database) (tanist_epoch offset 10m)
        labels: {severity: info}
        annotations:
          summary: "The primary of {{ $labels.database }} has changed or started again"
          description: "Run tanist diverged list on the old primary."

      - alert: TanistProblem
        expr: tanist_problem == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} reports a problem"
          description: "Read the reason at http://{{ $labels.instance }}/."

      - alert: TanistDatabaseNotReplicated
        expr: tanist_databases_with_problem > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not replicate every database of its group"
          description: "Run tanist status there: it names each file and the reason."

      - alert: TanistSecurityAlarm
        expr: tanist_alarm == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} raised a security alarm"
          description: "Read it with tanist status, and see docs/security.md."

      - alert: TanistDivergedCommits
        expr: tanist_question == 1
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} asks about commits that the primary lacks"
          description: "Run tanist status there: it names the commands."

      - alert: TanistCommitsUnconfirmed
        expr: tanist_degraded == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Commits on {{ $labels.instance }} do not wait for replicas"
          description: "Bring the replicas back."

      - alert: TanistAckEnded
        expr: >
          (tanist_commits_wait == 0 and tanist_takes_writes == 1)
          and on (database) (max_over_time(tanist_commits_wait[3d]) == 1)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Commits on {{ $labels.instance }} are asynchronous, but those of {{ $labels.database }} waited for replicas"
          description: "Give that node the ack setting and restart it. This alert ends after three days."

      - alert: TanistHookFailed
        expr: tanist_hook_failed == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The last hook on {{ $labels.instance }} has failed"
          description: "See the daemon's log, and do the hook's work by hand. The next hook that succeeds, or a restart, ends this alert."

      - alert: TanistDataAtRisk
        expr: tanist_at_risk_seconds > 30
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Only {{ $labels.instance }} has its newest commits"
          description: "Bring a replica back, or add one. A backup limits the loss, but does not end this alert."

      - alert: TanistReplicaAway
        expr: tanist_replica_connected == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.replica }} is not connected to its primary"
          description: "Start its tanistd, or repair the network to it."

      - alert: TanistReplicaAlone
        expr: tanist_role{role="replica"} == 1 unless on (instance) tanist_lag_seconds
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} follows no primary, so its readers may see old data"
          description: "Run tanist status there: it may have been removed."

      - alert: TanistReplicaHeld
        expr: tanist_held == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is held: its log grows, and it cannot be promoted"
          description: "Run tanist hold --release."

      - alert: TanistReplicaBehind
        expr: tanist_replica_lag_seconds > 30 and max_over_time(tanist_replica_connected[2m]) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.replica }} falls behind"
          description: "Check its disk and the network to it."

      - alert: TanistCopiesDiffer
        expr: tanist_differing_pages > 0
        labels: {severity: critical}
        annotations:
          summary: "A replica of {{ $labels.database }} differs from the primary"
          description: "Run tanist verify, then tanist resync."

      - alert: TanistArchiveFails
        expr: tanist_archive_failing == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot archive"
          description: "Read the reason with tanist status."

      - alert: TanistArchiveHasGap
        expr: tanist_archive_lost_records_total > 0
        labels: {severity: warning}
        annotations:
          summary: "Records of {{ $labels.instance }} left its log before they were archived"
          description: "Run tanist doctor there. This alert ends with the daemon's next start."

      - alert: TanistArchiveEnded
        expr: >
          (tanist_takes_writes == 1 unless tanist_archive_failing)
          and on (database) count_over_time(tanist_archive_failing[3d])
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} archives nothing, but {{ $labels.database }} had an archive"
          description: "Give that node the archive setting and restart it. This alert ends after three days."

      - alert: TanistExtensionBypassed
        expr: tanist_bypassed_seconds_ago < 600
        labels: {severity: warning}
        annotations:
          summary: "A program on {{ $labels.instance }} commits without the extension, so a failover may lose its commits"
          description: "Run tanist doctor there, and load the extension in that program."
