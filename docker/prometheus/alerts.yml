# What somebody should look at. `docs/operations.md` says what to do about each.
groups:
  - name: lake
    rules:
      - alert: LakeNoLeader
        expr: (sum(lake_master_is_leader) or vector(0)) == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: No master leads
          description: No submission is accepted and no step commits. Look at the masters' logs and at the network between them.

      - alert: LakeNoQuorum
        expr: lake_master_role{role="no_quorum"} == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} knows no leader"
          description: It has lost the others, or a majority of the masters is away.

      - alert: LakeMasterLags
        expr: lake_master_raft_member_lag_entries > 5000 or lake_master_raft_member_active == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Master {{ $labels.member }} is behind or silent"
          description: Until it has caught up, the loss of another master may leave no majority.

      - alert: LakeDaemonDown
        expr: up{job=~"lake-.*"} == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not answer"

      - alert: LakeWorkerLost
        expr: increase(lake_master_worker_losses_total[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: A worker was lost
          description: Its tasks run again elsewhere. The page of workers says which one it was, and why it was given up.

      - alert: LakeWorkerUnregistered
        expr: lake_worker_registered == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} finds no master"

      - alert: LakeQueueLong
        expr: lake_master_queued_applications > 0.8 * lake_master_max_queued_applications
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The queue is nearly full
          description: More submissions are refused with resource/queue-full when it is.

      - alert: LakeQueueStands
        expr: >-
          lake_master_queued_applications > 0 and on(instance) lake_master_applications{state="RUNNING"} == 0
          and on(instance) lake_master_is_leader == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Applications wait and none runs
          description: No worker has memory for their drivers. `waits_for` in lake submit --status says what each waits for.

      - alert: LakeJobFailures
        expr: sum(increase(lake_master_applications_ended_total{state=~"FAILED|ERROR"}[15m])) > 0
        labels: { severity: warning }
        annotations:
          summary: Jobs have failed
          description: lake_master_application_failures_total has the classes, the page of the application the reason.

      - alert: LakeDriversRelaunched
        expr: sum(increase(lake_master_driver_relaunches_total[30m])) > 5
        labels: { severity: warning }
        annotations:
          summary: Drivers are started again and again

      - alert: LakeCommitSlow
        expr: >-
          histogram_quantile(0.95, sum by (le) (rate(lake_commit_duration_seconds_bucket[15m]))) > 10
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: One commit of twenty takes longer than 10 s
          description: The store is slow, tables have long logs without checkpoints, or many writers are in conflict.

      - alert: LakeRaftSlow
        expr: >-
          histogram_quantile(0.95, sum by (le, instance) (rate(lake_master_raft_proposal_seconds_bucket[5m]))) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Commands take longer than a second on {{ $labels.instance }}"
          description: The disk of a majority of the masters, or the network between them, is slow.

      - alert: LakeDiskNearlyFull
        expr: lake_worker_disk_free_bytes / lake_worker_disk_size_bytes < 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Less than a tenth of the work disk of {{ $labels.instance }} is free"
          description: Tasks fail with resource/disk-full when it is full. --work-dir-ttl says when leftovers go.

      - alert: LakeCertificateExpires
        # It lives 90 days, and is renewed before 80 % of them are over.
        expr: lake_certificate_expiry_seconds - time() < 9 * 86400
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires soon and is not renewed"
          description: The other processes of the cluster refuse it then. Its log says why it gets no other one.

      - alert: LakeSpansDropped
        expr: increase(lake_trace_spans_dropped_total[15m]) > 0
        for: 15m
        labels: { severity: info }
        annotations:
          summary: "{{ $labels.instance }} cannot deliver its spans"
