// What the Core does when it loses the store, and finds it again.
#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "conclave/proxy/core.h"

namespace conclave::proxy {

void Core::check_store() {
  constexpr Duration kWithoutStoreMax = std::chrono::seconds(3);
  if (on_tick_) on_tick_(watches_.is_cut_off());
  if (dialer_.connected()) {
    set_has_store(true);
  } else if (looking_ == 0) {
    look_for_store();
  } else if (lines_.executor.now() - lost_at_ > kWithoutStoreMax) {
    set_has_store(false);
  }
}

void Core::set_has_store(bool has_store) {
  if (std::exchange(has_store_, has_store) == has_store) return;
  if (on_store_) on_store_(has_store);
  if (!has_store) refuse_waiting_calls();
}

// Clients commonly give up after 5 s, and would then have to assume that a write may still happen.
// A write that is under way keeps waiting, since only its answer tells what became of it.
void Core::refuse_waiting_calls() {
  std::vector<CallId> ids;
  ids.reserve(pending_.size());
  for (const auto& [id, call] : pending_) ids.push_back(id);
  std::ranges::sort(ids);  // the same order in every run
  for (const CallId id : ids) {
    const auto found = pending_.find(id);
    if (found == pending_.end()) continue;
    const Pending& call = found->second;
    if (call.sent != 0) {
      const std::shared_ptr<Bearer> bearer = call.bearer;  // outlives the call
      bearer->caller.give_up(call.sent);
    } else if (call.waiting == nullptr || !call.waiting->was_sent()) {
      finish(id, api::Refusal::no_leader);
      snapshots_.erase(id);
    }
  }
}

void Core::look_for_store() {
  lost_at_ = lines_.executor.now();
  looking_ = dialer_.wait([this] {
    looking_ = 0;
    set_has_store(true);
  });
}

}  // namespace conclave::proxy
