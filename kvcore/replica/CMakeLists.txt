set(REPLICA_OUT ${PROJECT_BINARY_DIR}/generated/conclave/replica)
file(MAKE_DIRECTORY ${REPLICA_OUT})
add_custom_command(
  OUTPUT ${REPLICA_OUT}/proposal.pb.cc ${REPLICA_OUT}/proposal.pb.h
         ${REPLICA_OUT}/peer.pb.cc ${REPLICA_OUT}/peer.pb.h
         ${REPLICA_OUT}/snapshot.pb.cc ${REPLICA_OUT}/snapshot.pb.h
  COMMAND protobuf::protoc --cpp_out=${PROJECT_BINARY_DIR}/generated -I ${CONCLAVE_INCLUDE_DIR}
          conclave/replica/proposal.proto conclave/replica/peer.proto
          conclave/replica/snapshot.proto
  DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/proposal.proto ${CMAKE_CURRENT_SOURCE_DIR}/peer.proto
          ${CMAKE_CURRENT_SOURCE_DIR}/snapshot.proto
          ${PROJECT_SOURCE_DIR}/common/api/auth.proto ${PROJECT_SOURCE_DIR}/common/api/rpc.proto ${PROJECT_SOURCE_DIR}/common/api/kv.proto
  COMMENT "protoc proposal.proto peer.proto snapshot.proto")

conclave_room(replica
  SOURCES alarms.cc auto_compactor.cc callers.cc checkpoints.cc cluster_start.cc compactions.cc core.cc
          corruption_checks.cc departure.cc disk_order.cc elections.cc hash_checks.cc lease_driver.cc member_changes.cc
          lease_walks.cc membership.cc outbox.cc passwords.cc peer_message.cc proposal.cc proposals.cc publication.cc quota.cc
          read_walks.cc reads.cc recovery.cc replica.cc revision_times.cc snapshot.cc
          snapshot_exchange.cc state_machine.cc state_machine_accounts.cc state_reader.cc submission.cc
          turn_requests.cc turns.cc
          cluster_level.cc start_kind.cc
          backlog.cc state_machine_keys.cc write_costs.cc
          ${REPLICA_OUT}/proposal.pb.cc ${REPLICA_OUT}/proposal.pb.h
          ${REPLICA_OUT}/peer.pb.cc ${REPLICA_OUT}/peer.pb.h
          ${REPLICA_OUT}/snapshot.pb.cc ${REPLICA_OUT}/snapshot.pb.h
  DEPENDS base api raft mvcc lease auth watch)
