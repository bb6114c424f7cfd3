#include "conclave/cli/exit_status.h"

namespace conclave::cli {

std::string exit_status_help(bool holding) {
  std::string text =
      "    0  done\n"
      "    1  refused by the store, or an operation on this machine failed\n";
  if (holding) {
    text +=
        "  120  timed out: the lock, leadership or permit was not acquired in time; see -E\n"
        "  121  lost: it was lost while held; the command has been ended\n";
  }
  text +=
      "  122  the store is unreachable or cannot serve this now, or the outcome is unknown\n"
      "  123  wrong usage\n";
  if (holding) {
    text +=
        "  124  the command ran for longer than --max-runtime, and has been ended\n"
        "  126  the command cannot be executed\n"
        "  127  the command was not found\n"
        "  The command's own exit status or signal passes through; if that is one of 120 to 123,\n"
        "  a line on stderr says that it is the command's.\n";
  }
  return text;
}

}  // namespace conclave::cli
