#include "conclave/election/observer_machine.h"

#include <utility>

#include "conclave/session/turn/turn_key.h"

namespace conclave::election {
namespace {

machine::FollowOptions candidates_of(const std::string& name, std::int64_t after) {
  auto options = machine::FollowOptions::of_prefix(session::queue_prefix(name));
  options.after = after;
  return options;
}

}  // namespace

ObserverMachine::ObserverMachine(std::string name, std::int64_t after)
    : prefix_(session::queue_prefix(name)), follower_(candidates_of(name, after)) {}

void ObserverMachine::start(Instant now) {
  if (prefix_ == session::queue_prefix("")) {
    return take(machine::FollowFailed{{Errc::invalid_argument, "a name must not be empty"}});
  }
  follower_.start(now);
  take_updates();
}

void ObserverMachine::on_get(Instant now, std::uint64_t request, const Result<GetResult>& answer) {
  follower_.on_get(now, request, answer);
  take_updates();
}

void ObserverMachine::on_watch(Instant now, const WatchNotice& notice) {
  follower_.on_watch(now, notice);
  take_updates();
}

void ObserverMachine::on_timer(Instant now) {
  follower_.on_timer(now);
  take_updates();
}

void ObserverMachine::pause() {
  follower_.pause();
  take_updates();
}

void ObserverMachine::resume() {
  follower_.resume();
  take_updates();
}

// Takes what the follower has learnt, and hands its requests on to the driver.
void ObserverMachine::take_updates() {
  machine::follow(follower_, actions_, [this](auto& change) { take(std::move(change)); });
}

void ObserverMachine::take(machine::Loaded loaded) {
  candidates_.clear();
  for (const KeyValue& kv : loaded.kvs) add(kv);
  if (loaded.resumed) {
    // The user knows this leader.
    reported_ = leader();
  } else {
    report(loaded.revision, loaded.gap);
  }
}

void ObserverMachine::take(const machine::Advanced& advanced) {
  for (const Event& event : advanced.events) {
    std::erase_if(candidates_, [&](const auto& entry) { return entry.second.key == event.kv.key; });
    if (event.type == Event::Type::put) add(event.kv);
  }
  if (leader() != reported_) report(advanced.revision, false);
}

void ObserverMachine::take(machine::FollowFailed failed) {
  actions_.emplace_back(ObserverFailed{std::move(failed.error)});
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

std::vector<ObserverAction> ObserverMachine::take_actions() {
  return std::exchange(actions_, {});
}

}  // namespace conclave::election
