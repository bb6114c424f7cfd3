#include "conclave/os_upgrade/director.h"

#include <algorithm>
#include <cstdio>
#include <cstdlib>

#include "conclave/os_upgrade/plan.h"
#include "conclave/os_upgrade/roles.h"

namespace os_upgrade {
namespace {

using play::StoryTime;
using play::Tone;

constexpr char kRogueHost[] = "host-60";
constexpr int kFailureBudget = 3;
constexpr StoryTime kStandstill{1000};
constexpr StoryTime kBootTime{200};
constexpr StoryTime kPowerCutTime{1500};

}  // namespace

bool Director::play() {
  return begin() && stop_bad_release() && let_go_on() && cut_power() && finish();
}

bool Director::begin() {
  screen().heading("1. Release 8.1 is out for 60 hosts in 6 racks");
  if (!start_server()) return false;
  // The operator's commands need these variables. setenv() is safe, since this process has one
  // thread.
  const char* path = std::getenv("PATH");  // NOLINT(concurrency-mt-unsafe)
  const std::string own_path = play::own_directory() + ":" + (path == nullptr ? "" : path);
  ::setenv("PATH", own_path.c_str(), 1);                  // NOLINT(concurrency-mt-unsafe)
  ::setenv("CONCLAVE_ENDPOINTS", endpoint().c_str(), 1);  // NOLINT(concurrency-mt-unsafe)
  if (!operate("conclave put release 8.1") ||
      !operate("conclave semaphore os-upgrade --set-limit 10% --fleet 60 --zone-limit 1 "
               "--failure-budget 3")) {
    return false;
  }
  for (const auto& [name, host] : fleet_.hosts()) {
    if (!start_host(name)) return false;
  }
  return wait_for("hosts upgrade", [this] { return fleet_.under_way() > 0; });
}

bool Director::stop_bad_release() {
  screen().heading("2. It is bad. After three failures nobody else gets it");
  StoryTime last_seen_moving = now();
  const auto stands_still = [&] {
    const bool moves = fleet_.failures() < kFailureBudget || fleet_.under_way() > 0;
    if (moves) last_seen_moving = now();
    return now() > last_seen_moving + kStandstill;
  };
  return wait_for("the rollout stops", stands_still) &&
         operate("conclave semaphore os-upgrade --status | grep frozen") && ask_witness();
}

bool Director::let_go_on() {
  screen().heading("3. The operator brings out 8.2, and lets the rollout go on");
  return operate("conclave put release 8.2") &&
         operate("conclave semaphore os-upgrade --unfreeze") && wait_for_upgraded(10);
}

bool Director::cut_power() {
  screen().heading("4. Hosts lose power in mid-upgrade. They keep permit and checkpoint");
  for (const int percent : {20, 30, 50}) {
    const bool cut = wait_for("a host is in mid-upgrade", [&] { return cut_power_at(percent); });
    if (!cut) return false;
  }
  return wait_for("they go on where they were", [this] { return fleet_.resumed() == 3; });
}

bool Director::finish() {
  screen().heading("5. The rest of the fleet");
  for (int hosts = 20; hosts <= kHosts; hosts += 10) {
    if (!wait_for_upgraded(hosts)) return false;
  }
  return true;
}

bool Director::sum_up() {
  if (interrupted_by() != 0 || endpoint().empty()) return true;
  screen().heading("What the store's history says");
  const bool proven = !witness_objects_ && ask_witness();
  if (proven) {
    screen().text("No limit was exceeded at any revision.", Tone::good);
  } else {
    screen().text("NOT SAFE: it does not show that the limits were kept.", Tone::bad);
  }
  return proven;
}

void Director::hear(const std::string& who, const std::string& line) {
  if (!fleet_.hosts().contains(who)) {
    const bool bad = who == "witness" && line.starts_with("BROKEN");
    return screen().event(now(), who, line, bad ? Tone::bad : Tone::plain);
  }
  if (const auto told = fleet_.hear(who, line)) screen().event(now(), who, *told);
}

bool Director::on_end(const std::string& who) {
  if (!fleet_.hosts().contains(who)) return false;
  listen(StoryTime(0));  // what it printed last
  stage().remove(who);
  if (fleet_.ends(who)) starts_at_[who] = now() + kBootTime;
  return true;
}

void Director::update() {
  std::erase_if(starts_at_, [this](const auto& start) {
    const auto& [name, at] = start;
    return now() >= at && start_host(name);
  });
  screen().status(fleet_.picture());
}

bool Director::start_host(const std::string& name) {
  const std::string role = rogue_ && name == kRogueHost ? "rogue" : "host";
  return checked(stage().start_role(name, {role, fleet_.hosts().at(name).rack, name, endpoint()}));
}

bool Director::cut_power_at(int percent) {
  const auto is_in_the_middle = [percent](const auto& host) {
    return host.second.state == Host::State::upgrades && host.second.percent >= percent &&
           host.second.percent <= 50;
  };
  const auto found = std::ranges::find_if(fleet_.hosts(), is_in_the_middle);
  if (found == fleet_.hosts().end()) return false;
  const auto& [name, host] = *found;
  stage().child(name).kill();
  listen(StoryTime(0));  // what it printed last
  // The host's last reports may show that it was already past the middle. The director then
  // restarts it as after a reboot.
  if (!is_in_the_middle(*found)) return false;
  stage().remove(name);
  fleet_.loses_power(name);
  starts_at_[name] = now() + kPowerCutTime;
  screen().event(now(), name, "loses power at " + std::to_string(host.percent) + " %");
  return true;
}

bool Director::wait_for_upgraded(int hosts) {
  const std::string what =
      std::to_string(hosts) + " of " + std::to_string(kHosts) + " hosts run 8.2";
  if (!wait_for(what, [&] { return fleet_.upgraded() >= hosts; })) return false;
  screen().event(now(), "director", what);
  return true;
}

bool Director::operate(const std::string& line) {
  screen().event(now(), "operator", "$ " + line);
  return run("operator", {"/bin/sh", "-c", line}) || fail("this command has failed");
}

bool Director::ask_witness() {
  witness_objects_ = !run("witness", {"/proc/self/exe", "witness", endpoint()});
  return !witness_objects_;
}

int run_director(const std::string& server, bool rogue) {
  auto directory = play::TemporaryDirectory::make();
  if (!directory) {
    std::fprintf(stderr, "os_upgrade: %s\n", directory.error().message.c_str());
    return 1;
  }
  return Director(server, std::move(*directory), rogue).perform();
}

}  // namespace os_upgrade
