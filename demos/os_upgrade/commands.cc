#include "conclave/os_upgrade/commands.h"

#include "conclave/api_gateway/roles.h"
#include "conclave/os_upgrade/plan.h"
#include "conclave/play/director.h"
#include "conclave/play/lines.h"

namespace os_upgrade {
namespace {

// The upgrade script is idempotent: after the reboot it finds the release installed, and goes on to
// the self-test. The director plays the machine, so "reboots" makes it kill the host's processes.
// Fleet::hear() reads the other reports, and the witness reads the host's record in the store.
constexpr char kUpgradeScript[] = R"sh(
disk=$1 record=$2 out_of_service=$3 bad_release=$4 release=$CONCLAVE_ROLLOUT_VERSION
if [ ! -e "$disk/$release" ]; then
  conclave put "$record" "$out_of_service" > /dev/null
  echo "installs $release"
  sleep 0.5
  mkdir -p "$disk/$release"
  echo reboots
  exec sleep 60
fi
conclave put "$record" "$release" > /dev/null
if [ "$release" = "$bad_release" ]; then
  echo "fails the self-test of $release"
  exit 1
fi
)sh";

// `words` are separated by single spaces.
Command conclave_command(const std::string& words) {
  Command command = play::split(words, ' ');
  command.insert(command.begin(), play::own_directory() + "/conclave");
  return command;
}

Command with_upgrade_script(Command command, const Host& host, const std::filesystem::path& disk) {
  command.insert(command.end(), {"/bin/sh", "-ec", kUpgradeScript, "upgrade", disk.string(),
                                 kFleet + host.rack + "/" + host.name, kOutOfService, kBadRelease});
  return command;
}

std::string start_words(const std::string& release) {
  return std::string("rollout start ") + kRollout + " --version " + release + " --limit " +
         std::to_string(kAtOnce);
}

}  // namespace

Command start_first_release(bool drains) {
  std::string words = start_words(kBadRelease) + " --fleet " + std::to_string(kHosts) +
                      " --zone-limit " + std::to_string(kAtOnceInRack) + " --canary " + kCanary +
                      " --waves " + std::to_string(kFirstWave) + "," + std::to_string(kSecondWave) +
                      ",100% --soak 2s --deadline 10m";
  if (drains) {
    words += std::string(" --keep-up ") + api_gateway::kService + "=" + std::to_string(kKeepUp);
  }
  return conclave_command(words);
}

// The new plan keeps the canary, the waves and the other safeguards of the previous one.
Command start_better_release() {
  return conclave_command(start_words(kGoodRelease));
}

Command rollout_command(const std::string& verb) {
  return conclave_command("rollout " + verb + " " + kRollout);
}

// All hosts share this machine, so only an instance's address may say whose it is.
Command register_server(const Host& host, const std::string& address) {
  return conclave_command(std::string("register ") + api_gateway::kService + " " + address +
                          " --id " + host.name + " --ttl 3s --check tcp://" + address +
                          " --check-interval 250ms --meta external=true");
}

Command wait_for_first_server() {
  return {"/bin/sh", "-c", R"(until conclave discover "$0" | grep -qw up; do sleep 0.1; done)",
          api_gateway::kService};
}

// The check asks the server itself, and ten more seconds for each host would triple the demo.
Command take_part(const Host& host, const std::string& address, const std::filesystem::path& disk,
                  bool drains) {
  Command command = conclave_command(
      std::string("rollout run ") + kRollout + " --id " + host.name + " --zone " + host.rack +
      (drains ? " --drain-time 2s --drain-host " + host.ip : " --drain=false"));
  command.insert(command.end(), {"--state-dir", disk.string(), "--settle", "0", "--until",
                                 "os_upgrade check " + address, "--"});
  return with_upgrade_script(command, host, disk);
}

Command upgrade_without_permit(const Host& host, const std::filesystem::path& disk) {
  return with_upgrade_script(
      {"/usr/bin/env", std::string("CONCLAVE_ROLLOUT_VERSION=") + kGoodRelease}, host, disk);
}

}  // namespace os_upgrade
