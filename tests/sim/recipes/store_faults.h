#pragma once

#include "tests/support/simulated/model_client.h"

namespace conclave::sim {

// The store goes back to `backup`, and has room again.
inline void restore_store(ModelServer& server, ModelStore backup, bool same_id) {
  backup.set_full(false);
  server.restore(backup, same_id);
}

// The store begins anew, without keys and leases.
inline void wipe_store(ModelServer& server, bool same_id) {
  ModelStore empty;
  empty.on_change = server.store().on_change;
  server.restore(empty, same_id);
}

// The store takes deletes but no puts for `length`.
inline void fill_store(ModelServer& server, Duration length) {
  server.store().set_full(true);
  server.world().after(length, [&server] { server.store().set_full(false); });
}

// The store is away for `length`. As in a real one, leases do not age meanwhile, nor until it has
// elected a leader.
inline void restart_store(ModelServer& server, Duration length) {
  using namespace std::chrono_literals;
  server.go_away(length);
  for (Duration after = 0s; after <= length + 1500ms; after += 500ms) {
    server.world().after(after, [&server] { server.store().renew_all(server.world().now()); });
  }
}

}  // namespace conclave::sim
