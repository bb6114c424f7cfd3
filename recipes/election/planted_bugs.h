#pragma once

#include "conclave/base/planted_bugs.h"

// Bugs that a test switches on to show that the simulation finds them; see session/planted_bugs.h.
#ifdef CONCLAVE_PLANTED_BUGS

namespace conclave::election {

struct PlantedBugs {
  // A candidate takes the turn although a better one waits.
  bool ignores_priority = false;
  // A turn that was passed or handed over is passed on again.
  bool passes_given_turn = false;
  // A candidate leads after all although its passing of the turn may still arrive.
  bool leads_after_unanswered_pass = false;
  // The keys of foreign candidates are deleted, too.
  bool displaces_foreigners = false;
  // A better candidate displaces the leader whom an operator has chosen.
  bool preempts_operators_choice = false;
  // Numbers that change displace leaders without a limit.
  bool preempts_without_end = false;
  // The turn is handed over although the demotion has failed.
  bool hands_over_undemoted = false;
  // A candidate campaigns while its demotion is being repeated.
  bool stands_undemoted = false;
  // A leader that fails its check goes on.
  bool ill_leader_stays = false;
  // Followers do not wait for the leader's promotion.
  bool follows_unpromoted = false;
  // The leader is announced before its promotion has succeeded.
  bool announces_unpromoted = false;
  // The demotion begins while the leader is still announced.
  bool demotes_announced = false;
  // A candidate campaigns while the demotion that an earlier process has left is still due.
  bool ignores_inherited_demotion = false;
  // The lease of a lost session is revoked before the demotion.
  bool revokes_undemoted = false;
  // A candidate that has lost its session campaigns again without a delay.
  bool requeues_at_once = false;
};

inline thread_local PlantedBugs planted_bugs;

}  // namespace conclave::election

#endif
