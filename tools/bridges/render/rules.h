#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "conclave/base/clock.h"
#include "conclave/base/digest.h"
#include "conclave/base/result.h"
#include "conclave/render/template.h"

namespace conclave::render {

// When `conclave render` keeps its file, and when it replaces it.

// What render notes beside the file, so that the next process knows it, too.
struct Record {
  // Of the last text and the one before: the record is stored before the file is replaced.
  std::set<Digest> digests{};
  std::set<std::string> present_keys{};  // as in Filled
  std::set<std::string> missing_keys{};
  std::map<std::string, bool> lists{};

  std::string encode() const;
  // A malformed text gives an empty record.
  static Record decode(std::string_view text);
};

//   the data                                              the file
//   keys alone, fewer than `min`                          stays
//   a service of --service with fewer instances           stays
//   without --service, fewer instances in all             stays
//
// Errors: refused, with the reason.
Result<void> check_enough(const RenderInput& input, std::int64_t min);

// For each value that the new text lacks, the first line that applies:
//
//   the old file                                          the file
//   is absent or empty                                    is written
//   lacked it too, says the record                        is written
//   had it, says the record                               stays
//   has the line without the value                        is written
//   has a line that begins like it                        stays
//   had values, says the record, and the text has none    stays *
//   is any other                                          is written: the value may be optional
//
// The last four are for a file that has no record, or was made from another template.
// If no word stands before the value, a line counts by the words that end it, and one lost value is
// enough for *. Errors: refused, with the reason.
Result<void> check_values(const Filled& filled, const std::optional<std::string>& old,
                          const Record& record);

// If one of Filled::lists is empty, its name may be a typo. The first line that applies:
//
//   the old file                                          the file
//   is absent or empty                                    is written
//   has no record, as a package's own configuration       is written, and a copy is saved
//   had this list, says the record                        is written: its items have gone
//   had items in a list that is no longer asked for       stays
//   had no named list, and all of them are empty          stays
//   is any other                                          is written: a service is yet to come
//
// Errors: refused, with the reason.
Result<void> check_lists(const Filled& filled, const std::optional<std::string>& old,
                         const Record& record);

// If a template uses no service and no key, and gives only the beginning of the old file or
// nothing, it was probably cut off: by a full disk, a crash, or an editor that is still saving it.
// `values` are those of --set. Errors: invalid_argument, with the reason.
Result<void> check_template(const Template& text, const std::optional<std::string>& old,
                            const Values& values = {});

// Whether a copy of the old file is saved before `text` replaces it. That is so unless the file is
// absent or empty, has the new text already, or has a text that the record names.
bool needs_backup(const std::string& text, const std::optional<std::string>& old,
                  const Record& record);

// A gateway that hangs keeps the request of an --exec that was ended. When it goes on, it may load
// that one's older file last, as Caddy does. So the next success is not trusted.
struct Reload {
  bool is_done = false;      // the gateway has the file
  bool may_be_late = false;  // a request of an earlier --exec may be waiting

  bool operator==(const Reload&) const = default;
};

//   --exec                              is_done                may_be_late
//   has succeeded                       unless may_be_late     false
//   was ended: timed_out, cancelled     false                  true
//   has failed by itself                false                  as before
//
// An --exec whose process has died counts as ended: see OutputFile::mark_reload().
Reload after_exec(Reload before, const Result<void>& outcome);

// The status of --exec for a reload that the running gateway has refused. No common tool uses it.
inline constexpr int kReloadRefusedStatus = 118;

// HAProxy turns clients away while it tries a reload that it then refuses. So the next attempt
// waits for a pause that doubles from 1 to 5 minutes. A new file waits for only 30 s, because it
// may carry a drain, and the cause may have been mended.
struct BackOff {
  Instant refused_at = Instant::min();
  Duration pause{};
  bool has_new_file = false;

  BackOff after_refusal(Instant now) const {
    return {now, std::clamp<Duration>(2 * pause, std::chrono::minutes(1), std::chrono::minutes(5))};
  }
  bool waits(Instant now) const {
    return now < refused_at + (has_new_file ? std::chrono::seconds(30) : pause);
  }
};

}  // namespace conclave::render
