conclave_room(session
  SOURCES turn/async_wait.cc turn/claim.cc turn/claim_wait.cc fence.cc fields.cc holding.cc key_part.cc turn/kept_watches.cc turn/key_removal.cc turn/key_remover.cc queue.cc turn/queue_place.cc
          session.cc session_core.cc session_machine.cc store_calls.cc turn/turn.cc turn/turn_key.cc turn/turn_machine.cc
          turn/seats.cc
  DEPENDS base store machine
  PUBLIC_HEADERS asio.h fence.h handler.h holding.h queue.h session.h)
