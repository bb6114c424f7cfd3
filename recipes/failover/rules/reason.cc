#include "conclave/failover/rules/reason.h"

#include <algorithm>

#include "conclave/base/check.h"

namespace conclave::election {
namespace {

struct Wording {
  Reason reason;
  std::string_view code;
  std::string_view sentence;  // if this ends with a space, another candidate's name is appended
};

// Do not change the sentences above `not_first`: records of release 0.3 have only that text. Do
// not put a changing value, such as a replication offset, into any sentence: the sentence is
// stored, so every change would cost a write.
constexpr Wording kWordings[] = {
    {Reason::none, "", ""},
    {Reason::demotion_fails, "demotion-fails", "its demotion fails"},
    {Reason::demotes_leftover, "demotes-leftover", "it finishes an earlier demotion"},
    {Reason::unhealthy, "unhealthy", "not healthy"},
    {Reason::priority_unknown, "priority-unknown", "its priority is not known yet"},
    {Reason::ending, "ending", "it is ending"},
    {Reason::not_running, "not-running", "it is not running"},
    {Reason::cannot_demote, "cannot-demote", "its on-demote cannot start"},
    {Reason::no_service, "no-service",
     "it has neither hooks nor a position, so it cannot run the service of this election"},
    {Reason::never_leads, "never-leads", "it never leads"},
    {Reason::paused, "paused", "the election is paused"},
    {Reason::disputed, "disputed",
     "the last leader was chosen in a wiped or restored store and lacked data, so only --force can "
     "choose the next"},
    {Reason::out_of_sync, "out-of-sync", "it is not in sync with the last leader"},
    {Reason::no_position, "no-position", "its position cannot be read"},
    {Reason::behind, "behind", "it lags too far behind the last leader"},
    {Reason::detaching, "detaching",
     "it has yet to detach from the last leader, and to read its position"},
    {Reason::may_lack_writes, "may-lack-writes",
     "it may lack acknowledged writes that are only on "},
    // This row must precede the next, whose sentence is a prefix of this one.
    {Reason::store_may_be_wiped, "store-may-be-wiped",
     "it waits for a better candidate: the cluster remembers no leader, so for one TTL it allows "
     "for a wiped store"},
    {Reason::better_absent, "better-absent", "it waits for a better candidate: "},
    {Reason::not_first, "not-first", "another candidate is ahead in the queue"},
    {Reason::own_position_stale, "own-position-stale", "it reads its position again"},
    {Reason::not_on_roster, "not-on-roster",
     "the last leader may still be in office in failsafe mode; make sure that it is down, and use "
     "--force"},
    {Reason::demotion_awaited, "demotion-awaited", "it waits for the demotion of "},
    {Reason::promised, "promised", "it may have promised the last leader not to lead yet"},
    {Reason::release_awaited, "release-awaited",
     "it waits until the other candidates' promises to the last leader have ended"},
    {Reason::leader_returns, "leader-returns", "it passes the turn back to "},
    {Reason::position_awaited, "position-awaited", "it waits for the position of "},
    {Reason::history_awaited, "history-awaited", "it waits for the history that is known to "},
    {Reason::recovery_awaited, "recovery-awaited",
     "it waits for an unhealthy candidate that has more data: "},
    {Reason::better_entering, "better-entering", "a better candidate is about to campaign: "},
    {Reason::hand_over, "hand-over", "it hands over to "},
    {Reason::better_in_queue, "better-in-queue", "it passes the turn to "},
    {Reason::unknown, "unknown", "its reason is not known to this release"},
};

const Wording& wording_of(Reason reason) {
  const auto* const found = std::ranges::find(kWordings, reason, &Wording::reason);
  CONCLAVE_CHECK(found != std::end(kWordings), "every reason has a wording");
  return *found;
}

}  // namespace

std::string_view code_of(Reason reason) {
  return wording_of(reason).code;
}

std::string sentence_of(Reason reason, std::string_view other) {
  std::string sentence(wording_of(reason).sentence);
  if (sentence.ends_with(' ')) sentence += other;
  return sentence;
}

Reason stored_reason(std::string_view code, std::string_view sentence) {
  const auto* const found = std::ranges::find_if(kWordings, [&](const Wording& wording) {
    if (!code.empty()) return wording.code == code;
    return wording.sentence.ends_with(' ') ? sentence.starts_with(wording.sentence)
                                           : sentence == wording.sentence;
  });
  return found != std::end(kWordings) ? found->reason : Reason::unknown;
}

}  // namespace conclave::election
