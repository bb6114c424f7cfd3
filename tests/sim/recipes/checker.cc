#include <algorithm>

#include "conclave/session/turn/turn_key.h"

#include "tests/sim/recipes/lock_simulation.h"

namespace conclave::sim {

std::string resource_of(const std::string& name) {
  return "resource:" + name;
}

Checker::Checker(Simulation& of, std::vector<std::string> names)
    : simulation(of), server_(of.server), names_(std::move(names)) {
  server_.on_change = [this](const std::vector<Event>& events) { changed(events); };
}

template <class Counts>
const KeyValue* Checker::oldest(const std::string& name, Counts counts) const {
  const std::string prefix = session::queue_prefix(name);
  const KeyValue* lowest = nullptr;
  const auto& keys = server_.store().keys();
  for (auto it = keys.lower_bound(prefix); it != keys.end() && it->first.starts_with(prefix);
       ++it) {
    if (!counts(prefix, it->second)) continue;
    if (lowest == nullptr || it->second.create_revision < lowest->create_revision) {
      lowest = &it->second;
    }
  }
  return lowest;
}

const KeyValue* Checker::head(const std::string& name) const {
  return oldest(name, [](const std::string& prefix, const KeyValue& kv) {
    return session::is_contender(prefix, kv.key, kv.lease) ||
           session::is_debris(prefix, kv.key, kv.lease);
  });
}

const KeyValue* Checker::oldest_key(const std::string& name) const {
  return oldest(name, [](const std::string& prefix, const KeyValue& kv) {
    return session::is_directly_below(prefix, kv.key);
  });
}

void Checker::changed(const std::vector<Event>& events) {
  for (const std::string& name : names_) {
    const KeyValue* first = head(name);
    if (first != nullptr) were_head_.insert(first->create_revision);
    for (const Event& event : events) {
      if (event.type != Event::Type::put || event.kv.key != resource_of(name)) continue;
      const std::int64_t fence = std::stoll(event.kv.value);
      simulation.count("writes");
      if (first == nullptr || first->create_revision != fence) {
        fail("a guarded write under fence " + event.kv.value + ", which is not the holder's of " +
             name);
      }
      if (fence < last_fence_[name]) {
        fail("the fence of " + name + " went back to " + event.kv.value);
      }
      last_fence_[name] = fence;
    }
  }
}

void Checker::granted(const std::string& name, const std::shared_ptr<session::Claim>& turn) {
  simulation.count("granted");
  if (!were_head_.contains(turn->fence().revision)) {
    fail(turn->key() + " was granted and never had its turn");
  }
  held_.emplace_back(name, turn);
}

void Checker::released(const session::Claim& turn, const Result<void>& result) {
  if (!result) return;
  const KeyValue* left = server_.store().find(turn.key());
  if (left != nullptr && left->create_revision == turn.fence().revision) {
    fail(turn.key() + " was released and is still there");
  }
}

void Checker::operator_deletes(const KeyValue& kv) {
  broken_.insert(kv.create_revision);
}

void Checker::operator_revokes(LeaseId id) {
  for (const auto& [key, kv] : server_.store().keys()) {
    if (kv.lease == id) broken_.insert(kv.create_revision);
  }
}

void Checker::check_held() {
  std::erase_if(held_, [](const auto& entry) { return entry.second.expired(); });
  for (const auto& [name, weak] : held_) {
    const auto turn = weak.lock();
    if (!turn || !turn->valid() || broken_.contains(turn->fence().revision)) continue;
    const KeyValue* first = head(name);
    if (first == nullptr || first->create_revision != turn->fence().revision) {
      fail(turn->key() + " is held and valid at fence " + std::to_string(turn->fence().revision) +
           ", but the head of " + name + " is " + (first == nullptr ? "nobody" : first->key));
      broken_.insert(turn->fence().revision);  // reports each turn only once
    }
  }
}

}  // namespace conclave::sim
