#include "conclave/election/observer_machine.h"

#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/session/turn/turn_key.h"

namespace conclave::election {
namespace {

machine::MirrorOptions candidates_of(const std::string& name, std::int64_t after) {
  machine::MirrorOptions options;
  options.key = session::queue_prefix(name);
  options.range_end = prefix_end(options.key);
  options.after = after;
  return options;
}

}  // namespace

ObserverMachine::ObserverMachine(std::string name, std::int64_t after)
    : prefix_(session::queue_prefix(name)), mirror_(candidates_of(name, after)) {}

void ObserverMachine::start(Instant now) {
  if (prefix_ == session::queue_prefix("")) {
    return take(machine::MirrorFailed{{Errc::invalid_argument, "a name must not be empty"}});
  }
  mirror_.start(now);
  follow_mirror();
}

void ObserverMachine::on_get(Instant now, std::uint64_t request, const Result<GetResult>& answer) {
  mirror_.on_get(now, request, answer);
  follow_mirror();
}

void ObserverMachine::on_watch(Instant now, const WatchNotice& notice) {
  mirror_.on_watch(now, notice);
  follow_mirror();
}

void ObserverMachine::on_timer(Instant now) {
  mirror_.on_timer(now);
  follow_mirror();
}

void ObserverMachine::pause() {
  mirror_.pause();
  follow_mirror();
}

void ObserverMachine::resume() {
  mirror_.resume();
  follow_mirror();
}

// Takes what the mirror has learnt, and hands its requests on to the driver.
void ObserverMachine::follow_mirror() {
  machine::follow(mirror_, actions_, [this](auto& change) { take(std::move(change)); });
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

void ObserverMachine::take(machine::MirrorFailed failed) {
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
