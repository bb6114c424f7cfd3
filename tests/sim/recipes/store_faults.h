#pragma once

#include <algorithm>
#include <cstddef>
#include <string>
#include <variant>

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

// etcd carries out the write that fills its database, and refuses it all the same.
inline Error fill_store_with(ModelServer& server, const Txn& txn, Duration length) {
  static_cast<void>(server.store().txn(txn));
  fill_store(server, length);
  return server.store().txn({.success = {Put{.key = "any"}}}).error();
}

// Counts the puts below `prefix` for which etcd 3.4 checks the rights: those that are not nested.
inline std::ptrdiff_t checked_puts(const Txn& txn, const std::string& prefix) {
  return std::ranges::count_if(txn.success, [&prefix](const Op& op) {
    return std::holds_alternative<Put>(op) && std::get<Put>(op).key.starts_with(prefix);
  });
}

inline Error missing_right() {
  return {Errc::permission_denied, "permission denied", ErrorReason::missing_right};
}

inline Error too_many_operations() {
  return {Errc::invalid_argument, "too many operations", ErrorReason::too_many_operations};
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
