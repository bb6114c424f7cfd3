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

// The decoded state of a store. Times are in milliseconds since 1970, and 0 means not set.

using inspect::ClusterState;
using inspect::MemberState;

// Names of elections and services. They have no keys once their last process has exited.
struct Names {
  std::vector<std::string> elections{};
  std::vector<std::string> services{};
};

using Items = std::map<std::string, summary::Summary>;

// The items of recipes with Recipe::is_polled. An item that could not be read holds the error.
using PolledItems = std::map<std::pair<Section, std::string>, Result<summary::Summary>>;

struct Finding : summary::Finding {
  // These kinds of findings can apply to the items of any recipe.
  static constexpr char kUnknown[] = "unknown";        // the user may not read the item's state
  static constexpr char kUnreadable[] = "unreadable";  // the item's keys cannot be decoded

  Section section = Section::cluster;
  std::string name{};  // the affected item's name, or empty if the whole section is affected
  // apply_silences() sets the next three fields.
  std::optional<Silence> silence{};  // the silence that downgraded this problem to a note
  std::string not_silenced{};  // an affected host or other origin that the silence does not cover
  std::size_t subjects_digest = 0;  // a hash of what the problem affects, to detect a change

  ProblemId id() const { return {section, name, kind}; }
};

struct StoreState {
  ClusterState cluster{};
  std::array<Items, kSections> sections{};
  // The items whose keys cannot be decoded, each with the reason.
  std::map<std::pair<Section, std::string>, std::string> unreadable{};
  // The items that exist or are expected, but whose keys are not all visible.
  std::map<std::pair<Section, std::string>, summary::Finding> unknown{};
  // Findings that involve several recipes, such as an instance that a rollout left drained.
  std::vector<Finding> left_drains{};
  Names vanished{};  // the elections and services that exist only in the store's history
  registry::BridgeReport bridges{};
  Silences silences{};
  std::vector<std::string> namespaces{};  // the key namespaces whose items are not shown
  // The error, if the store cannot be read. The other fields then hold the last known state.
  std::optional<Error> error{};
  std::int64_t error_since_ms = 0;

  Items& operator[](Section section) { return sections.at(static_cast<std::size_t>(section)); }
  const Items& operator[](Section section) const {
    return sections.at(static_cast<std::size_t>(section));
  }
  // Returns the recipe's own record of an item, or nullptr if there is no such item.
  template <class Record>
  const Record* find(Section section, const std::string& name) const {
    const auto found = (*this)[section].find(name);
    return found == (*this)[section].end() ? nullptr : &found->second.as<Record>();
  }
};

// Returns all findings, sorted with problems before notes, and then by section and name. A silenced
// problem counts as a note.
std::vector<Finding> findings_of(const StoreState& state);

}  // namespace conclave::console
