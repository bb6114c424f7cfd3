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

// What a program that follows a directory tells its operator about an unreachable store.
namespace conclave {

// Whether the store seems unreachable: the directory has had no answer for longer than the usual
// time between two answers.
bool is_unreachable(const DirectoryStatus& status);
// The same for a bridge, which asks the store more often, and should soon send its clients to
// another bridge.
bool is_cut_off(const DirectoryStatus& status);

// Decides when to tell an operator that the store is unreachable: at once, then again at intervals
// that grow from 30 s to 1 h, and when it answers again. Also reports, once each, that the
// directory had to read everything again, and that its copy cannot be written.
class OutageReport {
 public:
  // The message to print now; nullopt: none.
  std::optional<std::string> update(Instant now, const DirectoryStatus& status);

 private:
  bool is_told_ = false;
  Duration interval_{};
  Instant next_at_{};
  std::uint64_t reloads_ = 0;
  bool copy_fails_ = false;
};

using WarningSink = std::function<void(const std::string& line)>;

// Opens a directory. While the store is unreachable and there is no copy, waits, and says so once.
Result<Directory> open_with_retries(Store& store, DirectoryOptions options, const WarningSink& tell,
                                    const std::stop_token& stop = {});

// Looks after a bridge's directory, on a thread of its own. Passes the messages of an OutageReport
// to `tell`, and reports the missing instances of `services` (missing_report.h); empty: of all. The
// store and the directory must outlive this object.
class DirectoryReporter {
 public:
  DirectoryReporter(Store& store, const Directory& directory, WarningSink tell,
                    std::set<std::string> services = {});

 private:
  std::jthread thread_;
};

}  // namespace conclave
