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
// The store does not record when an instance vanished, so only a process that saw it knows. So each
// bridge that serves missing instances lists them in a key of its own, which `discover` and
// `status` read. The key has a lease, and disappears with the bridge.
namespace conclave::registry {

// Maps the id of each missing instance to its address.
using MissingAddresses = std::map<std::string, std::string>;
using MissingByService = std::map<std::string, MissingAddresses>;

// Finds the missing instances that still get requests in the views of one directory. Pure.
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

// The key in which one bridge lists its missing instances. Not thread-safe.
class MissingKey {
 public:
  // A key lists at most this many instances, because all bridges write at the same moment, perhaps
  // to a store that has only just recovered.
  static constexpr std::size_t kInstancesMax = 500;

  explicit MissingKey(Store& store) : store_(store) {}

  // Writes `missing` to the key, or deletes the key if `missing` is empty. Sends nothing if the key
  // is up to date, and otherwise blocks for a few seconds at most. Errors: those of a transaction.
  Result<void> write(const MissingByService& missing, const std::stop_token& stop);

 private:
  Store& store_;
  std::optional<Session> session_;
  std::string written_;
};

// Returns the instances that any bridge lists as missing. Some may have registered again a moment
// ago. Blocks for one read. An error gives an empty result, because the user may lack the right to
// read these keys.
MissingByService read_missing(Store& store);
MissingAddresses still_missing(MissingAddresses missing, const ServiceView& service);

}  // namespace conclave::registry
