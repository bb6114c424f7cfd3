#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "conclave/os_upgrade/fleet.h"

namespace os_upgrade {

// The command lines of the operator and of the hosts. They find the store in CONCLAVE_ENDPOINTS,
// and need the demo's directory in PATH.
using Command = std::vector<std::string>;

// Starts the rollout of kBadRelease. Without `drains`, the plan lacks --keep-up.
Command start_first_release(bool drains);
// Starts the rollout of kGoodRelease, after failures have stopped the first release.
Command start_better_release();
// `conclave rollout VERB`, for a verb that takes only the rollout's name.
Command rollout_command(const std::string& verb);

// Lists the host's web server in the registry, for as long as the command runs.
Command register_server(const Host& host, const std::string& address);
// Waits until the registry has a web server that is up.
Command wait_for_first_server();
// What a host's timer runs. `disk` is a directory that survives the host's reboots.
Command take_part(const Host& host, const std::string& address, const std::filesystem::path& disk,
                  bool drains);
// Runs the upgrade script without asking the rollout.
Command upgrade_without_permit(const Host& host, const std::filesystem::path& disk);

}  // namespace os_upgrade
