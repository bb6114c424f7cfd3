#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/registry/directory_view.h"
#include "conclave/session/key_roots.h"
#include "conclave/session/session.h"
#include "conclave/store/store.h"

// Tells operators about missing instances: those that vanished from the store but still get
// requests. See DirectoryOptions::keep_for.
//
// Only a process that saw an instance vanish knows about it. So each bridge (a process that serves
// the registry over DNS, xDS or HTTP) writes its missing instances to its own key, under a lease.
// `conclave discover` and `conclave status` read these keys. `conclave render` also writes a key,
// to report that it cannot update a gateway's configuration.
namespace conclave::registry {

// Maps the id of each missing instance to its address.
using MissingAddresses = std::map<std::string, std::string>;
using MissingByService = std::map<std::string, MissingAddresses>;

struct BridgeReport {
  MissingByService missing{};
  // The services for which a gateway's configuration can no longer be updated. Each pair has the
  // service's name and a message for the operator. An empty name means all services.
  std::set<std::pair<std::string, std::string>> stuck{};

  friend bool operator==(const BridgeReport&, const BridgeReport&) = default;
};

class MissingTracker {
 public:
  // Only the given `services` are tracked. An empty set means all services.
  explicit MissingTracker(std::set<std::string> services = {}) : services_(std::move(services)) {}

  // Returns a line for the operator about each service whose missing instances have changed.
  std::vector<std::string> update(std::shared_ptr<const DirectoryView> view);
  const MissingByService& missing() const { return missing_; }

 private:
  std::set<std::string> services_;
  std::shared_ptr<const DirectoryView> seen_;
  MissingByService missing_;
};

// Returns a text such as "3 missing instances that still get requests: a, b, c".
std::string missing_text(const MissingAddresses& missing);

// The key in which this process keeps a BridgeReport. Not thread-safe.
class MissingKey {
 public:
  // The maximum number of instances in one key. After an outage all bridges write their reports at
  // once, and large reports could overload the store.
  static constexpr std::size_t kInstancesMax = 500;

  explicit MissingKey(Store& store) : store_(store) {}

  // Writes `report` to the key, or deletes the key if `report` is empty. Sends nothing if the key
  // is up to date. Otherwise it blocks for a few seconds at most, and returns any store error.
  Result<void> write(const BridgeReport& report, const std::stop_token& stop);

 private:
  Store& store_;
  std::optional<Session> session_;
  std::string written_;
};

// Reads the reports of all bridges in one blocking request, and merges them. A listed instance may
// have registered again since. If the read fails (for example with permission_denied), the result
// is an empty report.
BridgeReport read_bridge_reports(Store& store);
MissingAddresses still_missing(MissingAddresses missing, const ServiceView& service);

}  // namespace conclave::registry
