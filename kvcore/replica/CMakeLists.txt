set(REPLICA_OUT ${PROJECT_BINARY_DIR}/generated/conclave/replica)
file(MAKE_DIRECTORY ${REPLICA_OUT})
add_custom_command(
  OUTPUT ${REPLICA_OUT}/proposal.pb.cc ${REPLICA_OUT}/proposal.pb.h
         ${REPLICA_OUT}/peer.pb.cc ${REPLICA_OUT}/peer.pb.h
         ${REPLICA_OUT}/snapshot.pb.cc ${REPLICA_OUT}/snapshot.pb.h
  COMMAND ${CONCLAVE_PROTOC} --cpp_out=${PROJECT_BINARY_DIR}/generated -I ${CONCLAVE_INCLUDE_DIR}
          conclave/replica/proposal.proto conclave/replica/peer.proto
          conclave/replica/snapshot.proto
  DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/proposal.proto ${CMAKE_CURRENT_SOURCE_DIR}/peer.proto
          ${CMAKE_CURRENT_SOURCE_DIR}/snapshot.proto
          ${PROJECT_SOURCE_DIR}/common/api/auth.proto ${PROJECT_SOURCE_DIR}/common/api/rpc.proto ${PROJECT_SOURCE_DIR}/common/api/kv.proto
  COMMENT "protoc proposal.proto peer.proto snapshot.proto")

conclave_room(replica
  SOURCES storage/alarms.cc storage/auto_compactor.cc accounts/callers.cc storage/checkpoints.cc membership/cluster_start.cc storage/compactions.cc core.cc
          storage/corruption_checks.cc membership/departure.cc storage/disk_order.cc membership/elections.cc storage/hash_checks.cc leases/lease_driver.cc membership/member_changes.cc
          leases/lease_walks.cc membership/membership.cc outbox.cc accounts/passwords.cc accounts/watch_access.cc peer_message.cc writes/proposal.cc writes/proposals.cc membership/publication.cc storage/quota.cc
          reads/read_walks.cc reads/reads.cc membership/recovery.cc replica.cc storage/revision_times.cc snapshots/snapshot.cc
          snapshots/snapshot_exchange.cc writes/state_machine.cc reads/state_reader.cc submission.cc
          locks/queue_writes.cc locks/turn_requests.cc locks/turns.cc storage/stall_detector.cc
          membership/cluster_level.cc membership/start_kind.cc membership/empty_start.cc membership/readiness.cc
          membership/forced_member.cc membership/paths.cc membership/promotion.cc storage/histories.cc writes/backlog.cc writes/entry_walk.cc writes/write_costs.cc
          ${REPLICA_OUT}/proposal.pb.cc ${REPLICA_OUT}/proposal.pb.h
          ${REPLICA_OUT}/peer.pb.cc ${REPLICA_OUT}/peer.pb.h
          ${REPLICA_OUT}/snapshot.pb.cc ${REPLICA_OUT}/snapshot.pb.h
  DEPENDS base api raft mvcc lease auth watch)
