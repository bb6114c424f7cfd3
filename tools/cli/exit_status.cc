#include "conclave/cli/exit_status.h"

namespace conclave::cli {

std::string exit_status_help(bool holding, bool reporting) {
  std::string text =
      "    0  success\n"
      "    1  the cluster refused the request, or something failed on this machine\n";
  if (reporting) text += "    2  status has found something that needs attention\n";
  const bool all = holding && reporting;
  if (all) text += "   75  rollout run was postponed by COMMAND or by --only-if\n";
  if (all) text += "  119  tasks work --until-empty has found failed tasks in the queue\n";
  if (holding) {
    text +=
        "  120  the lock, leadership or permit was not acquired within --timeout\n"
        "  121  the lock, leadership or permit was lost, and COMMAND was terminated\n";
  }
  text +=
      "  122  the cluster is unreachable or busy, or the request's outcome is unknown\n"
      "  123  the command line is wrong\n";
  if (!holding) return text;
  text += "  124  COMMAND or its last processes ran for too long, and were terminated\n";
  if (all) text += "  125  tasks work has reached --exit-after-failures\n";
  return text +
         "  126  COMMAND cannot be executed\n"
         "  127  COMMAND was not found\n"
         "  Otherwise conclave exits with COMMAND's own status or signal. If COMMAND\n"
         "  itself exits with 120 to 123, conclave says so on stderr.\n";
}

}  // namespace conclave::cli
