#pragma once

#include <optional>
#include <string>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/registry/directory.h"

namespace conclave::cli {

// The texts that `conclave discover` and `conclave services` print, and the messages of all verbs
// with a directory about an unreachable store. Pure functions.

// Whether the store seems unreachable: the directory has had no answer for longer than the usual
// time between two answers.
bool is_away(const DirectoryStatus& status);

// Decides when to tell an operator that the store is unreachable: at once, then again at intervals
// that grow from 30 s to 1 h, and when it answers again. Also reports, once each, that the
// directory had to read everything again, and that its copy cannot be written.
class StoreAbsence {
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

// Every line of these texts, the last one included, ends with "\n".

// `format`: simple, table, json, or addr, which prints only the addresses of the instances that get
// requests.
Result<std::string> instances_text(const std::string& format, const std::string& service,
                                   const DirectoryView& view, const DirectoryStatus& status);
// `format`: simple, table or json.
Result<std::string> services_text(const std::string& format, const DirectoryView& view,
                                  const DirectoryStatus& status);

}  // namespace conclave::cli
