conclave_room(election
  SOURCES election.cc observer.cc observer_core.cc observer_machine.cc
          campaign.cc candidate.cc election_status.cc leftovers.cc summary.cc
          failsafe/candidate_failsafe.cc failsafe/link.cc failsafe/message.cc
          failsafe/promise_keeper.cc failsafe/promise_seeker.cc failsafe/roster.cc
          rules/drain.cc rules/holders.cc rules/reason.cc rules/succession.cc rules/verdict.cc
          candidate/candidate_core.cc candidate/candidate_machine.cc candidate/candidate_place.cc
          candidate/candidate_memory.cc candidate/candidate_position.cc candidate/candidate_pause.cc
          candidate/candidate_role.cc candidate/candidate_session.cc
          candidate/entry_writer.cc candidate/following.cc
          commands/hand_over.cc commands/pause.cc host/machine_identity.cc host/running_mark.cc
          stored/entries.cc stored/memory.cc stored/snapshot_reader.cc
  DEPENDS base store machine session
  LIBRARIES OpenSSL::Crypto
  PUBLIC_HEADERS candidate.h election.h)
conclave_optimize_lightly(conclave_election)
