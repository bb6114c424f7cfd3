#pragma once

#include <cstdint>
#include <functional>
#include <optional>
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

// Decides when to tell an operator that the store is unreachable: at once, then again at intervals
// that grow from 30 s to 1 h, and when it answers again. Also reports, once each, that the
// directory had to read everything again, and that its copy cannot be written.
class OutageReport {
 public:
  // The message to print now; nullopt: none.
  std::optional<std::string> look(Instant now, const DirectoryStatus& status);

 private:
  bool is_told_ = false;
  Duration interval_{};
  Instant next_at_{};
  std::uint64_t reloads_ = 0;
  bool copy_fails_ = false;
};

using TellOperator = std::function<void(const std::string& line)>;

// Opens a directory. While the store is unreachable and there is no copy, waits, and says so once.
Result<Directory> open_patiently(Store& store, DirectoryOptions options, const TellOperator& tell,
                                 const std::stop_token& stop = {});

// Passes the messages of an OutageReport to `tell`, on a thread of its own. The directory must
// outlive this object.
class OutageWatch {
 public:
  OutageWatch(const Directory& directory, TellOperator tell);

 private:
  std::jthread thread_;
};

}  // namespace conclave
