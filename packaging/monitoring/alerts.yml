# Alert rules for Prometheus: name this file under rule_files. The first group reads /metrics of the members, the second
# that of `conclave console`, the third those of the bridges.
groups:
  - name: conclave-store
    rules:
      - alert: ConclaveNoLeader
        expr: etcd_server_has_leader == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} has no leader, and takes no writes."}
      - alert: ConclaveSeveralLeaders
        expr: count by (job, cluster_id) (max by (job, cluster_id, member_id) (conclave_raft_leader) == 1) > 1
        for: 2m
        labels: {severity: critical}
        annotations: {summary: "The cluster {{ $labels.cluster_id }} has several Raft leaders, so two clients can hold one lock."}
      - alert: ConclaveMemberDown
        expr: up == 0 and on (job, instance) last_over_time(conclave_keys[1d])
        for: 3m
        labels: {severity: warning}
        annotations: {summary: "The member {{ $labels.instance }} does not answer."}
      - alert: ConclaveFrequentElections
        expr: increase(etcd_server_leader_changes_seen_total[15m]) > 3
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} sees one leader after another; look at its disk and network."}
      - alert: ConclaveStoreNearlyFull
        expr: etcd_mvcc_db_total_size_in_use_in_bytes / etcd_server_quota_backend_bytes > 0.8
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} uses over 80 % of its quota; delete keys, or raise it."}
      - alert: ConclaveCertificateExpires
        expr: conclave_certificate_expires_soon == 1
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "The certificate in --{{ $labels.flag }} of {{ $labels.instance }} is near or past its end."}
      - alert: ConclaveClientCertificateExpires
        expr: conclave_client_certificate_expiry_timestamp_seconds > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "The certificate of {{ $labels.client }} at {{ $labels.address }} is near or past its end."}
      - alert: ConclaveSlowDisk
        expr: histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket[5m])) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "Syncs of {{ $labels.instance }} take over half a second."}
      # A member that is stalled again and again counts, too.
      - alert: ConclaveMemberStalled
        expr: max_over_time(conclave_member_stalled[1m]) == 1
        for: 2m
        labels: {severity: critical}
        annotations: {summary: "The disk of {{ $labels.instance }} hangs, or it cannot commit or apply entries; its log says which."}
      - alert: ConclaveMembersNotLinked
        expr: conclave_missing_peer_links > 0
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} has no connection with another running member; conclave status names it."}
  # An item's own gauges ignore `conclave silence add`, so each rule that reads one leaves out the silenced items.
  - name: conclave-recipes
    rules:
      - alert: ConclaveConsoleDown
        expr: up == 0 and on (job, instance) last_over_time(conclave_console_reaches_store[1d])
        for: 3m
        labels: {severity: warning}
        annotations: {summary: "The console {{ $labels.instance }} does not answer, so no alert of a recipe can fire."}
      - alert: ConclaveConsoleWithoutStore
        expr: conclave_console_reaches_store == 0
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} does not reach the store, so no alert of a recipe is current."}
      - alert: ConclaveConsoleWithoutRights
        expr: conclave_console_reads_all_keys == 0
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "The user that scrapes {{ $labels.instance }} may not read all keys, so some alerts cannot fire."}
      # This also covers what has no rule of its own, such as a replica that could not take over.
      - alert: ConclaveProblem
        expr: conclave_problems > 0
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "Something needs attention; see conclave status."}
      - alert: ConclaveElectionWithoutLeader
        expr: >-
          conclave_election_has_leader == 0
          unless ignoring (section, kind) conclave_silenced{section="elections", kind="no_leader"}
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "Nobody leads {{ $labels.name }}."}
      - alert: ConclaveServiceWithoutInstance
        expr: >-
          conclave_service_available_instances == 0
          unless ignoring (section, kind) conclave_silenced{section="services", kind="no_instance"}
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "No instance of {{ $labels.name }} gets requests."}
      - record: conclave:service_instances_with_silenced
        expr: >-
          conclave_service_available_instances
          + sum without (section, kind) (conclave_silenced{section="services", kind=~"left_drained|missing"})
      # A crashed instance is no target any more, so `up == 0` misses it. The quantile ignores a deploy's extra instances.
      # While a rollout makes progress, some host may always be away. Instances that a silence covers count as present.
      - alert: ConclaveServiceShrunk
        expr: >-
          0 < conclave_service_available_instances < floor(quantile_over_time(0.9, conclave_service_available_instances[6h]))
          unless on (job, instance) delta(conclave_rollout_done_hosts[5m]) > 0
          unless (conclave:service_instances_with_silenced >= floor(quantile_over_time(0.9, conclave_service_available_instances[6h]))
          and conclave:service_instances_with_silenced >= floor(quantile_over_time(0.9, conclave:service_instances_with_silenced[6h])))
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.name }} has shrunk to {{ $value }} instances; see conclave discover."}
      - alert: ConclaveRolloutStopped
        expr: >-
          conclave_rollout_stopped == 1
          unless ignoring (section, kind) conclave_silenced{section="rollouts", kind="stopped"}
        labels: {severity: warning}
        annotations: {summary: "Failures have stopped {{ $labels.name }}; see conclave rollout status."}
      - alert: ConclaveRolloutHostSilent
        expr: >-
          conclave_rollout_silent_hosts > 0
          unless ignoring (section, kind) conclave_silenced{section="rollouts", kind="silent"}
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "A host of {{ $labels.name }} has stopped asking; see conclave rollout status."}
      - alert: ConclaveHolderOverdue
        expr: >-
          (conclave_rollout_overdue_holders > 0
          unless ignoring (section, kind) conclave_silenced{section="rollouts", kind="overdue"})
          or (conclave_semaphore_overdue_holders > 0
          unless ignoring (section, kind) conclave_silenced{section="semaphores", kind="overdue"})
        labels: {severity: warning}
        annotations: {summary: "A holder of {{ $labels.name }} is past its deadline."}
      # The age is absent if the hold began before the console started, and its key has no time. Such a hold counts as old.
      - alert: ConclaveLockStuck
        expr: conclave_lock_waiters > 0 unless conclave_lock_oldest_contended_hold_seconds < 1800
        for: 30m
        labels: {severity: warning}
        annotations: {summary: "The holder of a lock has kept others waiting for half an hour; see conclave lock --list."}
      - alert: ConclaveSemaphoreFrozen
        expr: >-
          conclave_semaphore_frozen == 1
          unless ignoring (section, kind) conclave_silenced{section="semaphores", kind="frozen"}
        for: 1h
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.name }} gives no permits until --unfreeze."}
      - alert: ConclaveTasksFailed
        expr: >-
          conclave_queue_failed_tasks > 0
          unless ignoring (section, kind) conclave_silenced{section="queues", kind="failed"}
        labels: {severity: warning}
        annotations: {summary: "Tasks of {{ $labels.name }} have failed; see conclave tasks list."}
      - alert: ConclaveTasksWithoutWorker
        expr: >-
          conclave_queue_waiting_tasks > 0
          unless conclave_queue_workers + conclave_queue_running_tasks + conclave_queue_paused > 0
          unless ignoring (section, kind) conclave_silenced{section="queues", kind="no_worker"}
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "Tasks of {{ $labels.name }} wait, and no worker runs."}
      # A weekend or a month without a run may be part of the schedule. While a job whose last run
      # has failed runs again, it has no problem, and its allowed pause is 0.
      - alert: ConclaveJobLate
        expr: >-
          time() - conclave_job_last_success_timestamp_seconds > 26 * 3600
          unless time() - conclave_job_last_success_timestamp_seconds < conclave_job_allowed_pause_seconds
          unless ignoring (section, kind) conclave_silenced{section="jobs", kind=~"failed|missed|overdue"} > 0
          unless (conclave_job_allowed_pause_seconds == 0
          and ignoring (section, kind) conclave_silenced{section="jobs", kind="failed"})
        for: 1h
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.name }} has not succeeded for over a day."}
  - name: conclave-bridges
    rules:
      - alert: ConclaveBridgeWithoutStore
        expr: >-
          conclave_registry_has_view == 0
          or conclave_registry_view_age_seconds > 60
          or conclave_fleetlock_reaches_store == 0
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "The bridge {{ $labels.instance }} does not reach the store."}
      - alert: ConclaveXdsRejected
        expr: increase(conclave_xds_rejections_total[10m]) > 0
        labels: {severity: warning}
        annotations: {summary: "A client of {{ $labels.instance }} has rejected an update; the log has the reason."}
