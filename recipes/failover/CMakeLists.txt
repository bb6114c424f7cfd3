conclave_room(failover
  SOURCES campaign.cc candidate.cc election_status.cc leftovers.cc summary.cc
          candidate/candidate_copies.cc candidate/candidate_core.cc candidate/candidate_machine.cc
          candidate/candidate_history.cc candidate/candidate_pause.cc candidate/candidate_place.cc
          candidate/candidate_position.cc candidate/candidate_role.cc candidate/candidate_session.cc
          candidate/entry_writer.cc candidate/following.cc candidate/position_lag.cc candidate/position_queries.cc
          commands/go_alone.cc commands/hand_over.cc commands/pause.cc
          failsafe/candidate_failsafe.cc failsafe/cold_start.cc failsafe/link.cc failsafe/message.cc
          failsafe/promise_keeper.cc failsafe/promise_seeker.cc failsafe/roster.cc
          host/running_mark.cc
          rules/alone.cc rules/data_loss.cc rules/demotion.cc rules/drain.cc rules/eligibility.cc rules/followers.cc
          rules/histories.cc rules/holders.cc rules/reason.cc rules/replay.cc rules/succession.cc rules/verdict.cc
          stored/entries.cc stored/history.cc stored/snapshot_reader.cc
  DEPENDS base store machine session plain_election
  LIBRARIES OpenSSL::Crypto
  PUBLIC_HEADERS candidate.h)
conclave_optimize_barely(conclave_failover)
