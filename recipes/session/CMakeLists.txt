conclave_room(session
  SOURCES fence.cc fields.cc holding.cc kept_keys.cc key_part.cc own_hold.cc queue.cc session.cc session_core.cc session_machine.cc
          session_source.cc store_calls.cc write_order.cc
          turn/claim.cc turn/claim_machine.cc turn/claim_wait.cc turn/contender_keys.cc turn/fast_path.cc
          turn/kept_watches.cc turn/key_break.cc turn/key_removal.cc turn/queue_place.cc turn/turn.cc turn/turn_key.cc
          turn/turn_machine.cc turn/txn_merger.cc
  DEPENDS base store machine
  PUBLIC_HEADERS asio.h fence.h handler.h holding.h queue.h session.h)
