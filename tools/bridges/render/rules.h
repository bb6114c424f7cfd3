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

// The rules for when `conclave render` keeps its file, and when it replaces it.

// What `render` knows about the file that it wrote. The record is stored next to that file.
struct Record {
  // The digests of the file's last two contents. A crash can leave either content in place, because
  // the record is written before the file.
  std::set<Digest> digests{};
  std::set<std::string> present_keys{};  // the keys whose values the template inserted
  std::set<std::string> missing_keys{};
  std::map<std::string, bool> lists{};

  std::string encode() const;
  // Parses the result of encode(). Returns an empty record if the text is malformed.
  static Record decode(std::string_view text);
};

// Enforces --min. Returns refused, so that the old file is kept, in these cases:
// - The template uses only keys, and there are fewer than `min` keys.
// - A service given with --service has fewer than `min` available instances.
// - Without --service, there are fewer than `min` available instances in total.
Result<void> check_enough(const RenderInput& input, std::int64_t min);

// Returns refused, so that the old file is kept, if a value is missing from the new text and its
// key may be mistyped or lost. For each missing value, the first matching row decides:
//
//   the old file                                                  the file
//   is absent or empty                                            is written
//   also lacked the value, according to the record                is written
//   had the value, according to the record                        is kept
//   has the same line without the value                           is written
//   has a line with the same beginning                            is kept
//   had recorded values, and the new text has none (*)            is kept
//   matches none of these                                         is written, because the value
//                                                                 may be optional
//
// The last four rows apply to a file that has no record, or was made from another template. If no
// word precedes the value, lines are matched by their endings instead, and row (*) applies as soon
// as one value is lost.
Result<void> check_values(const Filled& filled, const std::optional<std::string>& old,
                          const Record& record);

// Returns refused, so that the old file is kept, if one of Filled::lists is empty and its name may
// be mistyped. The first matching row decides:
//
//   the old file                                          the file
//   is absent or empty                                    is written
//   has no record, like a package's default file          is written, and a backup is saved
//   had this list, according to the record                is written, because the items are gone
//   had items in a list that is no longer used            is kept
//   had no named list, and all new lists are empty        is kept
//   matches none of these                                 is written, as the service may come later
Result<void> check_lists(const Filled& filled, const std::optional<std::string>& old,
                         const Record& record);

// Returns invalid_argument if the template seems truncated, as by a full disk, a crash or an editor
// that is still saving. That is the case if it uses no service and no key, and renders nothing or
// only the beginning of the old file. `values` are the values given with --set.
Result<void> check_template(const Template& text, const std::optional<std::string>& old,
                            const Values& values = {});

// Returns true if the old file must be backed up before `text` replaces it. No backup is needed if
// the file is absent or empty, equals `text`, or was written by `render` according to the record.
bool needs_backup(const std::string& text, const std::optional<std::string>& old,
                  const Record& record);

// Tracks whether the gateway has loaded the file. If --exec is terminated while the gateway hangs,
// the gateway may still handle that reload after a newer one, as Caddy does, and so end up with the
// older file. To correct that, the next successful --exec is run a second time.
struct Reload {
  bool is_done = false;      // true if the gateway has loaded the current file
  bool may_be_late = false;  // true if the gateway may yet act on an earlier, terminated --exec

  bool operator==(const Reload&) const = default;
};

// Returns the state after a run of --exec. If `render` died during the run, the run counts as
// terminated.
//
//   --exec                                  is_done                     may_be_late
//   succeeded                               true, unless may_be_late    false
//   was terminated (timed_out, cancelled)   false                       true
//   failed by itself                        false                       unchanged
Reload after_exec(Reload before, const Result<void>& outcome);

// With this exit status, --exec reports that the running gateway refused the reload.
inline constexpr int kReloadRefusedStatus = 118;

// Delays the next reload after the gateway refused one, because HAProxy turns clients away during
// each failed reload. The pause doubles from 1 up to 5 minutes. If the file has changed, the pause
// is only 30 s, because the change may drain an instance or fix the problem.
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
