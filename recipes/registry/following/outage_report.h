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

// Lets a program that uses a Directory tell its operator that the store is unreachable.
namespace conclave {

// Returns true if the Directory has had no response from the store yet, or none for longer than its
// usual polling interval allows.
bool is_unreachable(const DirectoryStatus& status);
// Like is_unreachable(), but with a shorter limit. It is for servers that relay the registry over
// DNS, xDS or HTTP. They poll more often, and should quickly send their clients to another server.
bool is_cut_off(const DirectoryStatus& status);

// Decides when to report an unreachable store: at once, then at intervals that grow from 30 s to an
// hour, and when the store responds again. It also reports, once each, that the Directory had to
// reload all keys, and that its cache file cannot be written.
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
// reports the missing instances (missing_report.h) of `services`, or of all services if that set is
// empty. The store and the directory must outlive this object.
class DirectoryReporter {
 public:
  DirectoryReporter(Store& store, const Directory& directory, WarningSink tell,
                    std::set<std::string> services = {});

 private:
  std::jthread thread_;
};

}  // namespace conclave
