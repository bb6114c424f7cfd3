#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/base/error.h"
#include "conclave/console/reading/recipes.h"
#include "conclave/console/reading/silence.h"
#include "conclave/inspect/cluster_reading.h"
#include "conclave/registry/following/missing_report.h"

namespace conclave::console {

// What is going on in a store, as plain values. Times are milliseconds since 1970; 0: none.

using inspect::ClusterState;
using inspect::MemberState;

// Elections and services, which leave no key behind when their last process has ended.
struct Names {
  std::vector<std::string> elections{};
  std::vector<std::string> services{};
};

// The ids of the instances that services have lost, by service.
using LostInstances = std::map<std::string, std::vector<std::string>>;

// The items of one recipe, by name.
using Items = std::map<std::string, summary::Summary>;

// The items of the recipes that are polled, or why each cannot be read.
using PolledItems = std::map<std::pair<Section, std::string>, Result<summary::Summary>>;

// A finding with the item that it is about.
struct Finding : summary::Finding {
  // The kinds that the console gives to any recipe's items.
  static constexpr char kUnknown[] = "unknown";        // the user may not read enough to tell
  static constexpr char kUnreadable[] = "unreadable";  // the item's keys cannot be decoded

  Section section = Section::cluster;
  std::string name{};  // of the member, the rollout and so on; empty: the whole section
  // These are set by apply_silences().
  std::optional<Silence> silence{};  // which has made a note of this problem
  std::string not_silenced{};        // the first subject that the problem's silence does not cover
  std::size_t subjects_digest = 0;   // changes with what a new silence would cover

  ProblemId id() const { return {section, name, kind}; }
};

struct StoreState {
  ClusterState cluster{};
  std::array<Items, kSections> sections{};
  // The items whose keys cannot be decoded, each with the reason.
  std::map<std::pair<Section, std::string>, std::string> unreadable{};
  // The items that exist or are expected, but whose keys are not all visible.
  std::map<std::pair<Section, std::string>, summary::Finding> unknown{};
  // What only several recipes together reveal, such as a drain under which no upgrade is at work.
  std::vector<Finding> left_drains{};
  Names vanished{};  // that only the store's history has
  registry::BridgeReport bridges{};
  Silences silences{};
  std::vector<std::string> namespaces{};  // that other clients use; their items are not read
  // Why the store cannot be read. Everything else is then the last known state.
  std::optional<Error> error{};
  std::int64_t error_since_ms = 0;

  Items& operator[](Section section) { return sections.at(static_cast<std::size_t>(section)); }
  const Items& operator[](Section section) const {
    return sections.at(static_cast<std::size_t>(section));
  }
  // The recipe's own record of an item; null if there is no such item.
  template <class Record>
  const Record* find(Section section, const std::string& name) const {
    const auto found = (*this)[section].find(name);
    return found == (*this)[section].end() ? nullptr : &found->second.as<Record>();
  }
};

// Problems first, then by section and name. A silenced problem is a note. Pure.
std::vector<Finding> findings_of(const StoreState& state);

}  // namespace conclave::console
