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

// Lets a program that follows a Directory tell its operator that the store is unreachable.
namespace conclave {

// Whether the store seems unreachable: the directory has had no answer for longer than the usual
// time between two answers.
bool is_unreachable(const DirectoryStatus& status);
// Like is_unreachable(), but with a shorter limit. A bridge polls the store more often, and should
// quickly send its clients to another bridge.
bool is_cut_off(const DirectoryStatus& status);

// Decides when to report an unreachable store: at once, then at intervals that grow from 30 s to 1
// h, and when the store answers again. Also reports, once each, that the directory had to read
// everything again, and that its copy on disk cannot be written.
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

// Opens a directory. If the store is unreachable and no copy is on disk, warns once and waits.
Result<Directory> open_with_retries(Store& store, DirectoryOptions options, const WarningSink& tell,
                                    const std::stop_token& stop = {});

// Monitors a bridge's directory on a thread of its own. Passes the messages of an OutageReport to
// `tell`, and reports the missing instances (missing_report.h) of `services`, or of all services if
// that set is empty. The store and the directory must outlive this object.
class DirectoryReporter {
 public:
  DirectoryReporter(Store& store, const Directory& directory, WarningSink tell,
                    std::set<std::string> services = {});

 private:
  std::jthread thread_;
};

}  // namespace conclave
