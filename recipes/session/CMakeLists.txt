conclave_room(session
  SOURCES claim.cc claim_wait.cc fence.cc fields.cc holding.cc key_part.cc key_removal.cc key_remover.cc queue.cc queue_place.cc
          session.cc session_core.cc session_machine.cc store_calls.cc turn.cc turn_key.cc turn_machine.cc
  DEPENDS base store machine
  PUBLIC_HEADERS fence.h holding.h queue.h session.h)
