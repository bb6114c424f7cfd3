conclave_room(election
  SOURCES election.cc observer.cc observer_core.cc observer_machine.cc
          campaign.cc candidate.cc election_status.cc leftovers.cc summary.cc
          failsafe/candidate_failsafe.cc failsafe/link.cc failsafe/message.cc
          failsafe/promise_keeper.cc failsafe/promise_seeker.cc failsafe/roster.cc
          rules/drain.cc rules/holders.cc rules/reason.cc rules/verdict.cc
          standing/candidate_core.cc standing/candidate_machine.cc standing/candidate_place.cc
          standing/candidate_memory.cc standing/candidate_position.cc standing/candidate_pause.cc
          standing/candidate_role.cc standing/candidate_session.cc
          standing/entries.cc standing/entry_writer.cc standing/following.cc standing/hand_over.cc
          standing/memory.cc standing/pause.cc standing/snapshot_reader.cc standing/succession.cc
  DEPENDS base store machine session
  LIBRARIES OpenSSL::Crypto
  PUBLIC_HEADERS candidate.h election.h)
conclave_optimize_lightly(conclave_election)
