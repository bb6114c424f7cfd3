# Each alert fires for the sick instance, and none for the healthy one.
rule_files: [../../../packaging/monitoring/alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - {series: 'up{instance="sick"}', values: 1x9 0x110}
      - {series: 'up{instance="healthy"}', values: 1x120}
      - {series: 'up{instance="not ours"}', values: 0x120}
      - {series: 'conclave_keys{instance="sick"}', values: 5x9 stale}
      - {series: 'conclave_keys{instance="healthy"}', values: 5x120}
      - {series: 'etcd_server_has_leader{instance="sick"}', values: 0x120}
      - {series: 'etcd_server_has_leader{instance="healthy"}', values: 1x120}
      - {series: 'etcd_server_leader_changes_seen_total{instance="sick"}', values: 0+1x120}
      - {series: 'etcd_server_leader_changes_seen_total{instance="healthy"}', values: 1x110 2x10}
      - {series: 'etcd_mvcc_db_total_size_in_use_in_bytes{instance="sick"}', values: 90x120}
      - {series: 'etcd_mvcc_db_total_size_in_use_in_bytes{instance="healthy"}', values: 70x120}
      - {series: 'etcd_server_quota_backend_bytes{instance="sick"}', values: 100x120}
      - {series: 'etcd_server_quota_backend_bytes{instance="healthy"}', values: 100x120}
      - {series: 'conclave_certificate_expires_soon{instance="sick",flag="cert-file"}', values: 1x120}
      - {series: 'conclave_certificate_expires_soon{instance="healthy",flag="cert-file"}', values: 0x120}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{instance="sick",le="1"}', values: 0x120}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{instance="sick",le="+Inf"}', values: 0+9x120}
      - {series: 'conclave_member_stalled{instance="sick"}', values: 1x120}
      - {series: 'conclave_member_stalled{instance="healthy"}', values: 0x118 1 0}
      - {series: 'conclave_missing_peer_links{instance="sick"}', values: 1x120}
      - {series: 'conclave_missing_peer_links{instance="healthy"}', values: 0x118 1 1}
      - {series: 'conclave_console_reaches_store{instance="sick"}', values: 0x120}
      - {series: 'conclave_console_reads_all_keys{instance="sick"}', values: 0x120}
      - {series: 'conclave_console_reads_all_keys{instance="healthy"}', values: 1x120}
      - {series: 'conclave_election_has_leader{instance="sick"}', values: 0x120}
      - {series: 'conclave_election_has_leader{instance="healthy"}', values: 1x118 0 1}
      - {series: 'conclave_service_available_instances{instance="sick"}', values: 0x120}
      - {series: 'conclave_service_available_instances{instance="healthy"}', values: 1x120}
      - {series: 'conclave_problems{instance="sick"}', values: 2x120}
      - {series: 'conclave_problems{instance="healthy"}', values: 0x115 1x5}
      - {series: 'conclave_rollout_stopped{instance="sick"}', values: 1x120}
      - {series: 'conclave_rollout_silent_hosts{instance="sick"}', values: 1x120}
      - {series: 'conclave_rollout_silent_hosts{instance="healthy"}', values: 0x115 1x5}
      - {series: 'conclave_rollout_overdue_holders{instance="sick"}', values: 0x120}
      - {series: 'conclave_semaphore_overdue_holders{instance="sick"}', values: 1x120}
      - {series: 'conclave_semaphore_frozen{instance="sick"}', values: 1x120}
      - {series: 'conclave_job_last_success_timestamp_seconds{instance="sick"}', values: -100000x120}
      - {series: 'conclave_job_last_success_timestamp_seconds{instance="healthy"}', values: 1x120}
      - {series: 'conclave_registry_view_age_seconds{instance="sick"}', values: 0+60x120}
      - {series: 'conclave_registry_view_age_seconds{instance="healthy"}', values: 5x120}
      - {series: 'conclave_xds_rejections_total{instance="sick"}', values: 0+1x120}
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertstate="firing"})
        eval_time: 2h
        exp_samples: [{labels: '{instance="sick"}', value: 21}]
  - interval: 1m
    input_series:
      - {series: 'conclave_raft_leader{cluster_id="split",member_id="a"}', values: 1x10}
      - {series: 'conclave_raft_leader{cluster_id="split",member_id="b"}', values: 1x10}
      - {series: 'conclave_raft_leader{cluster_id="whole",member_id="a",instance="one"}', values: 1x10}
      - {series: 'conclave_raft_leader{cluster_id="whole",member_id="a",instance="two"}', values: 1x10}
      - {series: 'conclave_raft_leader{cluster_id="whole",member_id="b"}', values: 0x9 1}
    promql_expr_test:
      - expr: count by (cluster_id) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{cluster_id="split"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'conclave_service_available_instances{name="crashed"}', values: 4x60 3x60}
      - {series: 'conclave_service_available_instances{name="rebooting"}', values: 4x110 3x10}
      - {series: 'conclave_service_available_instances{name="deployed"}', values: 4x60 8x5 4x55}
      - {series: 'conclave_service_available_instances{name="grown"}', values: 4x60 5x60}
      - {series: 'conclave_rollout_done_hosts{name="upgrades"}', values: 0x60 1+1x30 31x30}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 90m
        exp_samples: []
      - expr: count by (alertname, name) (ALERTS{alertstate="firing"})
        eval_time: 2h
        exp_samples: [{labels: '{alertname="ConclaveServiceShrunk",name="crashed"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'conclave_job_last_success_timestamp_seconds{name="daily"}', values: -200000x120}
      - {series: 'conclave_job_allowed_pause_seconds{name="daily"}', values: 96000x120}
      - {series: 'conclave_job_last_success_timestamp_seconds{name="weekdays"}', values: -200000x120}
      - {series: 'conclave_job_allowed_pause_seconds{name="weekdays"}', values: 288000x120}
    promql_expr_test:
      - expr: count by (alertname, name) (ALERTS{alertstate="firing"})
        eval_time: 2h
        exp_samples: [{labels: '{alertname="ConclaveJobLate",name="daily"}', value: 1}]
  # A silence mutes the alerts of its own item and kind. "other" has silences of another kind or section.
  - interval: 1m
    input_series:
      - {series: 'conclave_election_has_leader{name="accepted"}', values: 0x120}
      - {series: 'conclave_election_has_leader{name="other"}', values: 0x120}
      - {series: 'conclave_silenced{section="elections",name="accepted",kind="no_leader"}', values: 1x120}
      - {series: 'conclave_service_available_instances{name="accepted"}', values: 0x120}
      - {series: 'conclave_service_available_instances{name="other"}', values: 0x120}
      - {series: 'conclave_silenced{section="services",name="accepted",kind="no_instance"}', values: 1x120}
      - {series: 'conclave_rollout_stopped{name="accepted"}', values: 1x120}
      - {series: 'conclave_rollout_stopped{name="other"}', values: 1x120}
      - {series: 'conclave_silenced{section="rollouts",name="accepted",kind="stopped"}', values: 1x120}
      - {series: 'conclave_rollout_silent_hosts{name="accepted"}', values: 1x120}
      - {series: 'conclave_rollout_silent_hosts{name="other"}', values: 1x120}
      - {series: 'conclave_silenced{section="rollouts",name="accepted",kind="silent"}', values: 1x120}
      - {series: 'conclave_rollout_overdue_holders{name="accepted"}', values: 1x120}
      - {series: 'conclave_rollout_overdue_holders{name="other"}', values: 1x120}
      - {series: 'conclave_silenced{section="rollouts",name="accepted",kind="overdue"}', values: 1x120}
      - {series: 'conclave_semaphore_frozen{name="accepted"}', values: 1x120}
      - {series: 'conclave_semaphore_frozen{name="other"}', values: 1x120}
      - {series: 'conclave_silenced{section="semaphores",name="accepted",kind="frozen"}', values: 1x120}
      - {series: 'conclave_job_last_success_timestamp_seconds{name="accepted"}', values: -200000x120}
      - {series: 'conclave_job_last_success_timestamp_seconds{name="other"}', values: -200000x120}
      - {series: 'conclave_silenced{section="jobs",name="accepted",kind="failed"}', values: 1x120}
      - {series: 'conclave_queue_failed_tasks{name="accepted"}', values: 1x120}
      - {series: 'conclave_queue_failed_tasks{name="other"}', values: 1x120}
      - {series: 'conclave_silenced{section="queues",name="accepted",kind="failed"}', values: 1x120}
      - {series: 'conclave_queue_waiting_tasks{name="accepted"}', values: 1x120}
      - {series: 'conclave_queue_waiting_tasks{name="other"}', values: 1x120}
      - {series: 'conclave_silenced{section="queues",name="accepted",kind="no_worker"}', values: 1x120}
      - {series: 'conclave_queue_waiting_tasks{name="served"}', values: 1x120}
      - {series: 'conclave_queue_workers{name="served"}', values: 1x120}
      - {series: 'conclave_queue_running_tasks{name="served"}', values: 0x120}
      - {series: 'conclave_queue_paused{name="served"}', values: 0x120}
      - {series: 'conclave_semaphore_overdue_holders{name="late"}', values: 1x120}
      - {series: 'conclave_silenced{section="semaphores",name="late",kind="overdue"}', values: 1x120}
      - {series: 'conclave_silenced{section="semaphores",name="other",kind="overdue"}', values: 1x120}
      - {series: 'conclave_silenced{section="rollouts",name="other",kind="failed"}', values: 1x120}
      - {series: 'conclave_service_available_instances{name="drained"}', values: 4x60 3x60}
      - {series: 'conclave_silenced{section="services",name="drained",kind="left_drained"}', values: _x65 1x55}
      - {series: 'conclave_service_available_instances{name="drained and crashed"}', values: 4x60 2x60}
      - {series: 'conclave_silenced{section="services",name="drained and crashed",kind="left_drained"}', values: 1x120}
    promql_expr_test:
      - expr: count by (name) (ALERTS{alertstate="firing"})
        eval_time: 2h
        exp_samples: [{labels: '{name="other"}', value: 9}, {labels: '{name="drained and crashed"}', value: 1}]
  # Hours after a silence began, a crash still counts. So does a job that stops after its silenced problem has ended.
  - interval: 1m
    input_series:
      - {series: 'conclave_service_available_instances{name="crashed"}', values: 4x60 3x420 2x60}
      - {series: 'conclave_silenced{section="services",name="crashed",kind="left_drained"}', values: _x65 1x480}
      - {series: 'conclave_job_last_success_timestamp_seconds{name="stopped"}', values: -200000x540}
      - {series: 'conclave_job_allowed_pause_seconds{name="stopped"}', values: 96000x540}
      - {series: 'conclave_silenced{section="jobs",name="stopped",kind="failed"}', values: 0x540}
      - {series: 'conclave_job_last_success_timestamp_seconds{name="retrying"}', values: -200000x540}
      - {series: 'conclave_job_allowed_pause_seconds{name="retrying"}', values: 0x540}
      - {series: 'conclave_silenced{section="jobs",name="retrying",kind="failed"}', values: 0x540}
    promql_expr_test:
      - expr: count by (name) (ALERTS{alertstate="firing"})
        eval_time: 3h
        exp_samples: [{labels: '{name="stopped"}', value: 1}]
      - expr: count by (name) (ALERTS{alertstate="firing"})
        eval_time: 510m
        exp_samples: [{labels: '{name="stopped"}', value: 1}, {labels: '{name="crashed"}', value: 1}]
  # Neither a long hold without waiters nor a busy lock that changes hands is stuck.
  - interval: 1m
    input_series:
      - {series: 'conclave_lock_waiters{instance="stuck"}', values: 1x90}
      - {series: 'conclave_lock_oldest_contended_hold_seconds{instance="stuck"}', values: 0+60x90}
      - {series: 'conclave_lock_waiters{instance="of unknown age"}', values: 1x90}
      - {series: 'conclave_lock_waiters{instance="alone"}', values: 0x90}
      - {series: 'conclave_lock_oldest_hold_seconds{instance="alone"}', values: 90000+60x90}
      - {series: 'conclave_lock_waiters{instance="busy"}', values: 9x90}
      - {series: 'conclave_lock_oldest_hold_seconds{instance="busy"}', values: 90000+60x90}
      - {series: 'conclave_lock_oldest_contended_hold_seconds{instance="busy"}', values: 0+60x40 0+60x49}
      - {series: 'conclave_lock_waiters{instance="just asked"}', values: 0x80 1x9}
      - {series: 'conclave_lock_oldest_contended_hold_seconds{instance="just asked"}', values: _x81 90000+60x9}
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertstate="firing"})
        eval_time: 90m
        exp_samples: [{labels: '{instance="stuck"}', value: 1}, {labels: '{instance="of unknown age"}', value: 1}]
