#include "conclave/cli/args/help_outline.h"

#include <algorithm>

namespace conclave::cli {
namespace {

constexpr HelpOutline::Section kWaitingSection{"Waiting, and running COMMAND", ""};
constexpr HelpOutline::Section kSemaphoreOperatorSection{
    "For operators", "status watch set-limit release force freeze reason unfreeze forget remove"};
constexpr HelpOutline::Section kCheckSection{
    "Health checks",
    "check rise fall check-interval check-timeout check-status check-header check-cacert "
    "check-server-name check-insecure check-cert check-key"};

}  // namespace

const std::vector<HelpOutline>& help_outlines() {
  static const std::vector<HelpOutline> outlines{
      {"lock",
       "ttl timeout max-runtime shared list",
       {kWaitingSection,
        {"Other ways to hold a lock", "shared also detach renew downgrade"},
        {"For operators", "list break force"}}},
      {"elect",
       "database stay ttl hooks list step-down",
       {{"Campaigning", ""},
        {"Choosing the leader", "priority priority-from max-lag copies never-lead preempt"},
        {"Hooks",
         "hooks on-leader on-follower on-demote on-detach before-hand-over set-copies "
         "hook-timeout follow-timeout"},
        kCheckSection,
        {"Looking at an election", "leader listen vacancies list history"},
        {"For operators", "step-down hand-over go-alone pause resume forget force break"}}},
      {"semaphore",
       "initial-limit timeout ttl status set-limit",
       {{"Limits", "initial-limit limit transient zone-limit fleet failure-budget weight zone"},
        kWaitingSection,
        {"Permits that outlast a crash", "id durable pinned take-over state-dir resume deadline"},
        kSemaphoreOperatorSection}},
      {"once",
       "every standby max-runtime list",
       {{"The schedule", "every standby attempts"},
        kWaitingSection,
        {"For operators", "list retire"}}},
      {"rollout",
       "run start status wait pause resume retry",
       {{"On each host", "run"},
        {"From any machine, to follow a rollout", "status wait watch"},
        {"From an operator's machine, for the whole plan", ""},
        {"From an operator's machine, about one host", "hold unhold skip retry release retire"}},
       "upgrade or reboot a fleet, a few hosts at a time"},
      {"rollout start",
       "version fleet limit canary deadline",
       {{"The version and the hosts", ""},
        {"How many hosts at once", "limit zone-limit keep-up ignore-groups"},
        {"Stages", "canary waves soak recheck"},
        {"Failures", "failure-budget deadline on-overdue reset"},
        {"Times", "window blackout"}}},
      {"rollout run",
       "until drain reboot-if-needed only-if id",
       {{"This host", "id zone state-dir"},
        {"Before and after COMMAND", "only-if drain drain-host drain-time until settle"},
        {"Reboots", "reboot-if-needed reboot resume boot-id-file"},
        kWaitingSection}},
      {"tasks",
       "add work wait list show retry",
       {{"To run a batch", "add work wait"}, {"For operators", ""}},
       "work through a queue of tasks on several machines"},
      {"tasks work",
       "jobs placeholder limit until-empty retries max-runtime",
       {{"Running COMMAND", ""},
        {"Failures", "retries retry-pause max-runtime keep-errors exit-after-failures"},
        {"Stopping", "until-empty finish-on-stop kill-after"}}},
      {"register",
       "check id tag weight drain",
       {{"The instance", ""}, kCheckSection, {"Other resolvers", "go-naming skydns"}}},
      {"discover", "tag zone watch"},
      {"render",
       "service check exec set once",
       {{"The content", "service tag meta zone version prefix set"},
        {"The file", ""},
        {"Checking and reloading", "check check-installed exec exec-timeout"},
        {"Outages and mistakes", "min allow-missing copy keep-missing"}}},
      {"status", "watch all expect-elections expect-services"},
      {"console",
       "listen read-only title origin",
       {{"What the pages show", "title color expect-elections expect-services prefixes show-keys"},
        {"Serving and access", ""}}},
      {"setup",
       "cluster client install member admin",
       {{"On your workstation", ""}, {"On each machine", "install restore"}},
       "make a cluster with TLS, and give machines access to it"},
      {"setup cluster", "dir days dry-run"},
      {"setup client", "for dir dry-run"},
      {"setup install", "force dry-run"},
  };
  return outlines;
}

const HelpOutline* outline_of(std::string_view command) {
  const auto found = std::ranges::find(help_outlines(), command, &HelpOutline::command);
  return found == help_outlines().end() ? nullptr : &*found;
}

}  // namespace conclave::cli
