#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <thread>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/registry/directory.h"

namespace conclave {

// Returns true if the store has never responded to the Directory, or not in the last 8 s.
bool is_unreachable(const DirectoryStatus& status);
// Like is_unreachable(), but with a shorter timeout. DNS, xDS and HTTP servers use this function,
// so that their clients can fail over to another server quickly.
bool is_cut_off(const DirectoryStatus& status);

// Produces log messages about the store. An outage is reported at once, and repeated at intervals
// that grow from 30 s to an hour. There is also one message when the store recovers, when the
// Directory reloads all keys, and when the cache file becomes unwritable.
class OutageReport {
 public:
  std::optional<std::string> update(Instant now, const DirectoryStatus& status);

 private:
  bool is_outage_reported_ = false;
  Duration interval_{};
  Instant next_at_{};
  std::uint64_t reloads_ = 0;
  bool copy_fails_ = false;
};

using WarningSink = std::function<void(const std::string& line)>;

// Opens a Directory. If the store is unreachable and there is no cache file, the call warns once
// through `tell` and keeps retrying.
Result<Directory> open_with_retries(Store& store, DirectoryOptions options, const WarningSink& tell,
                                    const std::stop_token& stop = {});

// Monitors a Directory on a background thread, and passes warnings about outages to `tell`. It also
// reports instances of `services` that have vanished but still get requests (see missing_report.h).
// An empty set means all services. The store and the directory must outlive this object.
class DirectoryReporter {
 public:
  DirectoryReporter(Store& store, const Directory& directory, WarningSink tell,
                    std::set<std::string> services = {});

 private:
  std::jthread thread_;
};

}  // namespace conclave
