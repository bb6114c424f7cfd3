#include "conclave/console/acting/silencing.h"

#include <utility>
#include <variant>

#include "conclave/base/text/key_namespace.h"
#include "conclave/base/text/text.h"
#include "conclave/client/settings/duration_text.h"
#include "conclave/console/reading/silence_rules.h"
#include "conclave/machine/store_timer.h"
#include "conclave/session/key_part.h"
#include "conclave/session/store_calls.h"
#include "conclave/session/wall_clock.h"

namespace conclave::console {

Result<std::chrono::milliseconds> silence_duration(const std::string& text) {
  const auto duration = client::parse_duration(text);
  if (duration && *duration >= std::chrono::seconds(1) && *duration <= std::chrono::days(365))
    return *duration;
  return Error{Errc::invalid_argument, "a silence needs a duration from 1s to 365d, such as 7d"};
}

Result<Silence> add_silence(Store& store, const std::vector<Finding>& findings, const ProblemId& id,
                            Silence silence, std::chrono::milliseconds duration) {
  if (auto good = session::check_part("the reason", trimmed(silence.reason)); !good)
    return good.error();
  auto problem = problems_in(findings).extract(id);
  if (!problem) return Error{Errc::not_found, "there is no such problem that can be silenced"};
  silence.subjects = std::move(problem.mapped());
  for (const Finding& one : findings) {
    if (can_be_silenced(one) && one.id() == id) silence.extent.merge(extent_of(one));
  }
  silence.until_ms = session::wall_clock_ms() + duration.count();
  Put put = machine::start_timer(id.key(), duration);
  // Do not revoke an earlier silence's lease. In a mirrored store, other keys share that lease.
  put.prev_kv = false;
  put.value += silence.encode();
  const Result<TxnResult> done = session::commit(store, {.success = {std::move(put)}});
  if (!done) return done.error();
  return silence;
}

Result<void> expire_silence(Store& store, const ProblemId& id) {
  const Result<TxnResult> done = session::commit(store, {.success = {Delete{.key = id.key()}}});
  if (!done) return done.error();
  if (std::get<DeleteResult>(done->results.at(0)).deleted > 0) return {};
  return Error{Errc::not_found, "there is no such silence; see " + advised_command("silence list")};
}

}  // namespace conclave::console
