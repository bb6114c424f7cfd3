#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace conclave::election {

// Why a candidate does not lead. The log, `status`, `--list` and the console all print it.
enum class Reason : std::uint8_t {
  none,

  // The service cannot lead.
  demotion_fails,
  demotes_leftover,
  unhealthy,
  priority_unknown,
  ending,
  not_running,
  cannot_demote,
  no_service,

  // An operator has forbidden the candidate to lead.
  never_leads,
  paused,

  // The service's data may be too old. `--force` overrides these reasons.
  disputed,
  out_of_sync,
  no_position,
  behind,
  detaching,
  may_lack_writes,
  // In failsafe mode, the old leader might still lead although its lease has expired. Only the
  // peers on its list can confirm that it has stopped, and none of them is running. An operator can
  // override this with `--force`.
  not_on_roster,
  // The old leader's demotion has failed; see demotion.h. `--force` overrides this too.
  demotion_awaited,

  // The candidate has just started, and waits in case a better candidate comes back. A hand-over
  // ends the wait.
  better_absent,
  store_may_be_wiped,

  // The candidate is in the election's queue, but must wait before it leads.
  not_first,
  own_position_stale,
  position_awaited,
  history_awaited,
  recovery_awaited,
  better_entering,
  promised,
  release_awaited,

  // The candidate is first in the queue, and gives way to another candidate.
  hand_over,
  better_in_queue,
  leader_returns,

  // A later release has stored a reason that this release does not know.
  unknown,
};

// The code that is stored for a reason, such as "out-of-sync". It is empty for `none`.
std::string_view code_of(Reason reason);
// The reason as a sentence. `other` names the candidate that the sentence mentions, if any.
std::string sentence_of(Reason reason, std::string_view other = {});
// Releases 0.2 and 0.3 store only the sentence, so `code` may be empty.
Reason stored_reason(std::string_view code, std::string_view sentence);

// The reasons that `--force` overrides.
constexpr bool is_about_data(Reason reason) {
  using enum Reason;
  return reason == disputed || reason == out_of_sync || reason == no_position || reason == behind ||
         reason == detaching || reason == may_lack_writes || reason == not_on_roster ||
         reason == demotion_awaited;
}
// Whether bar_to_leading() can return `reason`. `status` needs this, as it sees only the reason.
constexpr bool is_bar(Reason reason) {
  return reason == Reason::no_service || reason == Reason::never_leads;
}
constexpr bool is_wait_for_absent(Reason reason) {
  return reason == Reason::better_absent || reason == Reason::store_may_be_wiped;
}

}  // namespace conclave::election
