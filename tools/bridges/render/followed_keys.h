#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "conclave/machine/blocking_follower.h"
#include "conclave/render/render_text.h"

namespace conclave::render {

// The keys under a prefix, as reported by a prefix follower. Changes are buffered until apply(), so
// that `values` stays constant while a template is rendered. This code is pure.
struct FollowedKeys {
  std::string prefix{};
  Values values{};                 // maps each key, without the prefix, to its value
  std::optional<Error> problem{};  // the error while the store cannot be read, or nullopt
  bool replaces_all = false;
  // Maps each key that changed since apply() to its new value, or to nullopt if it was deleted.
  std::map<std::string, std::optional<std::string>> changes{};

  bool has_changes() const { return replaces_all || !changes.empty(); }

  void collect(machine::FollowUpdate update) {
    if (auto* const loaded = std::get_if<machine::Loaded>(&update)) {
      replaces_all = true;
      changes.clear();
      for (KeyValue& kv : loaded->kvs) changes[kv.key.substr(prefix.size())] = std::move(kv.value);
    } else if (auto* const advanced = std::get_if<machine::Advanced>(&update)) {
      for (Event& event : advanced->events) {
        std::optional<std::string>& value = changes[event.kv.key.substr(prefix.size())];
        value.reset();
        if (event.type == Event::Type::put) value = std::move(event.kv.value);
      }
    } else {
      problem = std::move(std::get<machine::Reachability>(update).problem);
    }
  }

  void apply() {
    if (std::exchange(replaces_all, false)) values.clear();
    for (auto& [name, value] : std::exchange(changes, {})) {
      if (value) {
        values[name] = std::move(*value);
      } else {
        values.erase(name);
      }
    }
  }
};

}  // namespace conclave::render
