conclave_room(election
  SOURCES election.cc observer.cc observer_core.cc observer_machine.cc
          failover/campaign.cc candidate.cc failover/election_status.cc failover/leftovers.cc summary.cc
          failover/failsafe/candidate_failsafe.cc failover/failsafe/cold_start.cc failover/failsafe/link.cc failover/failsafe/message.cc
          failover/failsafe/promise_keeper.cc failover/failsafe/promise_seeker.cc failover/failsafe/roster.cc
          failover/rules/data_loss.cc failover/rules/drain.cc failover/rules/histories.cc failover/rules/holders.cc failover/rules/reason.cc failover/rules/succession.cc failover/rules/verdict.cc
          failover/rules/alone.cc failover/rules/bystander.cc failover/rules/replay.cc
          failover/candidate/candidate_copies.cc failover/commands/go_alone.cc
          failover/candidate/candidate_core.cc failover/candidate/candidate_machine.cc failover/candidate/candidate_place.cc
          failover/candidate/candidate_memory.cc failover/candidate/candidate_position.cc failover/candidate/candidate_pause.cc
          failover/candidate/candidate_role.cc failover/candidate/candidate_session.cc
          failover/candidate/entry_writer.cc failover/candidate/following.cc
          failover/commands/hand_over.cc failover/commands/pause.cc failover/host/machine_identity.cc failover/host/running_mark.cc
          failover/stored/entries.cc failover/stored/memory.cc failover/stored/snapshot_reader.cc
  DEPENDS base store machine session
  LIBRARIES OpenSSL::Crypto
  PUBLIC_HEADERS candidate.h election.h)
conclave_optimize_lightly(conclave_election)
