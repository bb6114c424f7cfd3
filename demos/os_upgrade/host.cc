#include <chrono>
#include <sstream>
#include <string>
#include <thread>

#include "conclave/client/client.h"
#include "conclave/os_upgrade/plan.h"
#include "conclave/os_upgrade/report.h"
#include "conclave/os_upgrade/roles.h"
#include "conclave/rollout/rollout.h"

// All state that has to survive a crash or a reboot is in the store: the permit, which has no
// lease, and the progress of the upgrade. So this program needs no state of its own.

namespace os_upgrade {
namespace {

using conclave::Client;
using conclave::Result;
using conclave::Rollout;
using conclave::RolloutAdmission;
using conclave::RolloutPermit;
using conclave::RolloutReason;
using conclave::RolloutResult;

constexpr int kRebootAt = 60;  // percent

// Stands for the real work: stopping services, installing packages, configuring them.
void install_next_part() {
  std::this_thread::sleep_for(std::chrono::milliseconds(110));
}

bool passes_checks(const std::string& release) {
  return release != kBadRelease;
}

class Upgrade {
 public:
  Upgrade(Client& client, const Rollout& rollout, const RolloutPermit& permit,
          const std::string& rack)
      : client_(client),
        rollout_(rollout),
        permit_(permit),
        record_(kFleet + rack + "/" + permit.id),
        checkpoint_("progress/" + permit.id) {}

  // Returns at the end, at an error, or when the machine has to reboot. Unless it is finished, the
  // permit stays held.
  Result<void> run() {
    const Result<int> done_before = read_progress();
    if (!done_before) return done_before.error();
    int percent = *done_before;
    report("upgrades", percent);
    if (Result<void> out = write(record_, kOutOfService); !out) return out;
    while (percent < 100) {
      install_next_part();
      percent += 10;
      const std::string progress = permit_.version + " " + std::to_string(percent);
      if (Result<void> saved = write(checkpoint_, progress); !saved) return saved;
      report("upgrades", percent);
      if (percent == kRebootAt) return {};
    }
    return passes_checks(permit_.version) ? finish() : roll_back();
  }

 private:
  // Returns the progress in percent; 0 if the checkpoint belongs to another release.
  Result<int> read_progress() {
    const Result<conclave::GetResult> got = client_.get(checkpoint_);
    if (!got) return got.error();
    std::string release;
    int percent = 0;
    if (!got->kvs.empty()) std::istringstream(got->kvs.front().value) >> release >> percent;
    return release == permit_.version ? percent : 0;
  }

  Result<void> finish() {
    Result<void> done = write(record_, permit_.version);
    if (done) done = rollout_.finish(permit_, {RolloutResult::Kind::success});
    if (done) report("upgraded");
    return done;
  }

  Result<void> roll_back() {
    Result<void> done = write(record_, kOldRelease);
    if (done) done = write(checkpoint_, "");
    if (done) done = rollout_.finish(permit_, {RolloutResult::Kind::failure, "checks failed"});
    if (done) report("failed", permit_.version);
    return done;
  }

  Result<void> write(const std::string& key, const std::string& value) {
    const auto written = client_.put(key, value);
    return written ? Result<void>() : written.error();
  }

  Client& client_;
  const Rollout& rollout_;
  const RolloutPermit& permit_;
  const std::string record_;
  const std::string checkpoint_;
};

int give_up(const std::string& why) {
  report("error", why);
  return 1;
}

}  // namespace

int run_host(const std::string& rack, const std::string& name, const std::string& endpoint) {
  Result<Client> client = Client::connect({.endpoints = {endpoint}});
  if (!client) return give_up(client.error().message);
  const Rollout upgrades(*client, kRollout);
  report("waits");
  for (;;) {
    // After a reboot or a crash, the same id and machine get the same permit. A real host names its
    // /etc/machine-id.
    const Result<RolloutAdmission> asked =
        upgrades.acquire({.id = name, .zone = rack, .machine = "machine of " + name});
    if (!asked) return give_up(asked.error().message);
    if (const auto& permit = asked->permit) {
      const Result<void> done = Upgrade(*client, upgrades, *permit, rack).run();
      return done ? 0 : give_up(done.error().message);
    }
    if (asked->refusal.reason == RolloutReason::done) break;
    if (asked->refusal.reason != RolloutReason::failed) return give_up(asked->refusal.text);
    // Stands for the timer that asks until there is a retry, or another release.
    std::this_thread::sleep_for(std::chrono::milliseconds(300));
  }
  report("upgraded");
  return 0;
}

}  // namespace os_upgrade
