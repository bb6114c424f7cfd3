conclave_test(replica_test
  SOURCES accounts_test.cc alarm_test.cc auto_compactor_test.cc cluster_clock_test.cc cluster_start_test.cc
          contacts_test.cc disk_order_test.cc earlier_life_test.cc forward_test.cc growth_test.cc
          hash_checks_test.cc leader_loss_test.cc leader_time_test.cc lease_keeper_test.cc lease_test.cc lease_walks_test.cc
          log_release_test.cc membership_test.cc peer_message_test.cc power_cut_test.cc read_round_test.cc read_walks_test.cc
          repair_test.cc replica_test.cc revision_times_test.cc snapshot_test.cc state_machine_test.cc
          cluster_level_test.cc first_leader_test.cc
          turns_test.cc auto_defragmenter_test.cc
          slices_test.cc group_commit_test.cc empty_start_test.cc forced_member_test.cc readiness_test.cc stall_detector_test.cc
  LINKS conclave_test_member
  LABELS core quick
  APART *Quickly)
