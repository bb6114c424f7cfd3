#pragma once

#include "conclave/base/planted_bugs.h"

// Bugs that a test switches on to show that the simulation finds them; see session/planted_bugs.h.
#ifdef CONCLAVE_PLANTED_BUGS

namespace conclave::render {

struct PlantedBugs {
  // A file that has a record counts as render's own, whatever it contains by now.
  bool trust_any_record = false;
  // A value that is gone is written as an empty text.
  bool write_missing_values = false;
  // --min keeps instances whose host names have no address.
  bool keep_dead_names = false;
  // A file that is up to date counts as loaded.
  bool forget_reload = false;
  // A refused file stays if the process has died during the check.
  bool forget_fallback = false;
  // The first --exec after one that was ended is trusted.
  bool forget_late_reload = false;
  // The same, if an earlier process has run the one that was ended.
  bool forget_mark = false;
  // A reload that has failed is not repeated while no new file can be made.
  bool reload_only_news = false;
};

inline thread_local PlantedBugs planted_bugs;

}  // namespace conclave::render

#endif
