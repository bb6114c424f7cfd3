#include <chrono>
#include <optional>
#include <sstream>
#include <string>
#include <thread>

#include "conclave/client/client.h"
#include "conclave/os_upgrade/plan.h"
#include "conclave/os_upgrade/report.h"
#include "conclave/os_upgrade/roles.h"
#include "conclave/semaphore/semaphore.h"
#include "conclave/session/session.h"

// All state that has to survive a crash or a reboot is in the store: the permit, which is durable,
// and the progress of the upgrade, as the permit's checkpoint. So this program needs no state of
// its own.

namespace os_upgrade {
namespace {

using conclave::Client;
using conclave::Error;
using conclave::Permit;
using conclave::Put;
using conclave::Result;
using conclave::Semaphore;
using conclave::Session;

constexpr int kRebootAt = 60;  // percent

// Stands for the real work: stopping services, installing packages, configuring them.
void install_next_part() {
  std::this_thread::sleep_for(std::chrono::milliseconds(110));
}

bool passes_checks(const std::string& release) {
  return release != kBadRelease;
}

Result<std::string> release_to_install(Client& client) {
  const Result<conclave::GetResult> got = client.get(kReleaseKey);
  if (!got) return got.error();
  if (got->kvs.empty()) return Error{conclave::Errc::not_found, "no release is out"};
  return got->kvs.front().value;
}

class Upgrade {
 public:
  Upgrade(Permit& permit, std::string record, std::string release)
      : permit_(permit), record_(std::move(record)), release_(std::move(release)) {}

  // Returns at the end, at an error, or when the machine has to reboot. Unless it is released, the
  // permit stays held.
  Result<void> run() {
    const Result<int> done_before = read_progress();
    if (!done_before) return done_before.error();
    int percent = *done_before;
    report("upgrades", percent);
    if (Result<void> out = write_record(kOutOfService); !out) return out;
    while (percent < 100) {
      install_next_part();
      percent += 10;
      const std::string checkpoint = release_ + " " + std::to_string(percent);
      if (Result<void> saved = permit_.save_checkpoint(checkpoint); !saved) return saved;
      report("upgrades", percent);
      if (percent == kRebootAt) return {};
    }
    return passes_checks(release_) ? finish() : roll_back();
  }

 private:
  // Returns the progress in percent; 0 if the checkpoint belongs to another release.
  Result<int> read_progress() {
    const Result<std::optional<std::string>> checkpoint = permit_.checkpoint();
    if (!checkpoint) return checkpoint.error();
    std::string release;
    int percent = 0;
    std::istringstream(checkpoint->value_or("")) >> release >> percent;
    return release == release_ ? percent : 0;
  }

  Result<void> finish() {
    if (Result<void> in = write_record(release_); !in) return in;
    if (Result<void> released = permit_.release(); !released) return released;
    report("upgraded");
    return {};
  }

  Result<void> roll_back() {
    if (Result<void> in = write_record(kOldRelease); !in) return in;
    if (Result<void> told = permit_.fail(release_ + " does not pass its checks"); !told) {
      return told;
    }
    report("failed", release_);
    return permit_.release();
  }

  // The store carries this out only if the host still has its permit then.
  Result<void> write_record(const std::string& state) {
    const auto written = permit_.txn().then(Put{.key = record_, .value = state}).commit();
    return written ? Result<void>() : written.error();
  }

  Permit& permit_;
  const std::string record_;
  const std::string release_;
};

int give_up(const Error& error) {
  report("error", error.message);
  return 1;
}

}  // namespace

int run_host(const std::string& rack, const std::string& name, const std::string& endpoint) {
  Result<Client> client = Client::connect({.endpoints = {endpoint}});
  if (!client) return give_up(client.error());
  Result<Session> session = Session::open(*client);
  if (!session) return give_up(session.error());
  Semaphore upgrades(*session, kSemaphore);
  report("waits");
  // After a reboot or a crash, the next process with the same id takes this permit over. If the
  // permit is still held after `hold_for`, an operator sees the host as overdue.
  Result<Permit> permit = upgrades.acquire(
      {.zone = rack, .id = name, .durable = true, .hold_for = std::chrono::minutes(10)});
  if (!permit) return give_up(permit.error());
  const Result<std::string> release = release_to_install(*client);
  if (!release) return give_up(release.error());
  const Result<void> done = Upgrade(*permit, kFleet + rack + "/" + name, *release).run();
  return done ? 0 : give_up(done.error());
}

}  // namespace os_upgrade
