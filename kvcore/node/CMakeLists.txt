# The node: the replica object on its threads.
conclave_room(node
  SOURCES catch_up_barrier.cc client_snapshots.cc core_queue.cc core_thread.cc member_status.cc watch_sinks.cc
          data_directory.cc identity.cc node.cc node_threads.cc password_thread.cc passwords.cc peer_links.cc replica_metrics.cc restore.cc sha256.cc
          forced_address.cc member_start.cc peer_survey.cc snapshot_input.cc
  DEPENDS base api etcd_snapshot front replica wal lmdb transport
  LIBRARIES OpenSSL::Crypto PkgConfig::CRYPT)
