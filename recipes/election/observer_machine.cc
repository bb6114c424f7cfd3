// The leader is the candidate with the lowest create revision. The user misses no leader that the
// watch has shown, because each change is reported before the next revision is applied.

#include "conclave/election/observer_machine.h"

#include "conclave/base/costly_check.h"
#include "conclave/session/turn/turn_key.h"

namespace conclave::election {
namespace {

machine::FollowOptions candidates_of(const std::string& name, std::int64_t after) {
  auto options = machine::FollowOptions::of_prefix(session::queue_prefix(name));
  options.after = after;
  options.waits_for_watch = true;
  return options;
}

}  // namespace

ObserverMachine::ObserverMachine(std::string name, std::int64_t after)
    : FollowingMachine(candidates_of(name, after)), prefix_(session::queue_prefix(name)) {}

void ObserverMachine::start(Instant now) {
  if (prefix_ == session::queue_prefix("")) {
    return take(now, machine::FollowFailed{{Errc::invalid_argument, "a name must not be empty"}});
  }
  FollowingMachine::start(now);
}

// A pause and its end only stop or start the watch, so the time does not matter.
void ObserverMachine::pause() {
  follower_.pause();
  take_updates(Instant());
}

void ObserverMachine::resume() {
  follower_.resume();
  take_updates(Instant());
}

void ObserverMachine::take(Instant, const machine::Loaded& loaded) {
  candidates_.clear();
  for (const KeyValue& kv : loaded.kvs) add(kv);
  if (loaded.resumed) {
    // The user knows this leader.
    reported_ = leader();
  } else {
    report(loaded.revision, loaded.gap);
  }
}

void ObserverMachine::take(Instant, const machine::Advanced& advanced) {
  CONCLAVE_COSTLY_CHECK(reported_ == leader(), "the user knows the leader of the last revision");
  for (const Event& event : advanced.events) {
    std::erase_if(candidates_, [&](const auto& entry) { return entry.second.key == event.kv.key; });
    if (event.type == Event::Type::put) add(event.kv);
  }
  if (leader() != reported_) report(advanced.revision, false);
}

void ObserverMachine::take(Instant, const machine::FollowFailed& failed) {
  actions_.emplace_back(ObserverFailed{failed.error});
}

void ObserverMachine::add(const KeyValue& kv) {
  if (!session::is_contender(prefix_, kv.key, kv.lease)) return;
  candidates_[kv.create_revision] = {
      kv.key, kv.value, {kv.create_revision}, kv.lease, kv.mod_revision};
}

std::optional<Leader> ObserverMachine::leader() const {
  if (candidates_.empty()) return std::nullopt;
  return candidates_.begin()->second;
}

void ObserverMachine::report(std::int64_t revision, bool gap) {
  reported_ = leader();
  actions_.emplace_back(Changed{{reported_, revision, gap}});
}

}  // namespace conclave::election
