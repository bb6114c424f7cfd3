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
#include "conclave/session/session.h"
#include "conclave/store/store.h"

// How an operator learns of missing instances (see DirectoryOptions::keep_for).
//
// Only a process that saw an instance vanish knows that it is missing: the store has no trace of it
// with a time. So a bridge that hands out such instances lists them in a key of its own, where
// `discover` and `status` find them. The key has a lease, and so disappears with the bridge.
namespace conclave::registry {

inline constexpr std::string_view kMissingRoot = "+missing/";

// The addresses of missing instances, by their ids.
using MissingAddresses = std::map<std::string, std::string>;
using MissingByService = std::map<std::string, MissingAddresses>;

// Finds the missing instances that still get requests in the views of one directory. Pure.
class MissingTracker {
 public:
  // `services`: those that matter; empty: all.
  explicit MissingTracker(std::set<std::string> services = {}) : services_(std::move(services)) {}

  // Returns a line for the operator about each service whose missing instances have changed.
  std::vector<std::string> update(std::shared_ptr<const DirectoryView> view);
  const MissingByService& missing() const { return missing_; }

 private:
  std::set<std::string> services_;
  std::shared_ptr<const DirectoryView> seen_;
  MissingByService missing_;
};

// "3 missing instances that still get requests: a, b, c"
std::string missing_text(const MissingAddresses& missing);

// The key in which one bridge lists its missing instances. Not thread-safe.
class MissingKey {
 public:
  // All bridges write at the same moment, perhaps to a store that has only just recovered. So a key
  // lists no more instances than this.
  static constexpr std::size_t kInstancesMax = 500;

  explicit MissingKey(Store& store) : store_(store) {}

  // Makes the key list `missing`, or deletes it if that is empty. Makes no request if the key is up
  // to date, and otherwise blocks for a few seconds at most. Errors: those of a transaction.
  Result<void> write(const MissingByService& missing, const std::stop_token& stop);

 private:
  Store& store_;
  std::optional<Session> session_;
  std::string written_;
};

// The instances that any bridge lists. One of them may have been announced again a moment ago.
// Blocks for one read. An error gives an empty result, since users need not have the right to read
// these keys.
MissingByService read_missing(Store& store);
// Those of `missing` that `service` does not have.
MissingAddresses still_missing(MissingAddresses missing, const ServiceView& service);

}  // namespace conclave::registry
