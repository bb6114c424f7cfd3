#include "conclave/os_upgrade/director.h"

#include <algorithm>
#include <cstdio>

#include "conclave/os_upgrade/plan.h"
#include "conclave/os_upgrade/roles.h"

namespace os_upgrade {
namespace {

using play::StoryTime;
using play::Tone;

constexpr char kRogueHost[] = "host-60";
constexpr StoryTime kStandstill{1500};  // longer than a soak
constexpr StoryTime kBootTime{200};
constexpr StoryTime kPowerCutTime{1500};

}  // namespace

bool Director::play() {
  return begin() && stop_bad_release() && let_go_on() && close_window() && cut_power() && finish();
}

bool Director::begin() {
  screen().heading("1. Release 8.1 is out for 60 hosts in 6 racks");
  if (!start_server() || !operate(kBadRelease)) return false;
  for (const auto& [name, host] : fleet_.hosts()) {
    if (!start_host(name)) return false;
  }
  return wait_for("the canary upgrades", [this] { return fleet_.under_way() > 0; });
}

bool Director::stop_bad_release() {
  screen().heading("2. It is bad. Nobody but the canary gets it");
  if (!wait_for("the canary fails", [this] { return fleet_.failures() > 0; })) return false;
  return wait_for_standstill() && operate("status") && ask_witness() &&
         (fleet_.failures() == 1 || fail("the bad release has got past the canary"));
}

bool Director::let_go_on() {
  screen().heading("3. The operator starts 8.2: the canary, a quarter of the fleet, the rest");
  return operate(kGoodRelease) && wait_for_upgraded(kFirstWave) && wait_for_upgraded(kSecondWave) &&
         wait_for("the last wave opens", [this] { return fleet_.under_way() > 0; });
}

bool Director::close_window() {
  screen().heading("4. The window closes. Hosts at work finish, and nobody begins");
  return operate("close") && wait_for_standstill() && operate("status") &&
         (fleet_.upgraded() < kHosts || fail("the closed window has kept nobody out"));
}

bool Director::cut_power() {
  screen().heading("5. It opens again. Hosts lose power, and keep permit and checkpoint");
  if (!operate("open")) return false;
  for (const int percent : {20, 30, 50}) {
    const bool cut = wait_for("a host is in mid-upgrade", [&] { return cut_power_at(percent); });
    if (!cut) return false;
  }
  return wait_for("they go on where they were", [this] { return fleet_.resumed() == 3; });
}

bool Director::finish() {
  screen().heading("6. The rest of the fleet");
  for (int hosts = 30; hosts <= kHosts; hosts += 10) {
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

bool Director::wait_for_standstill() {
  StoryTime last_seen_moving = now();
  return wait_for("the rollout stands still", [&] {
    if (fleet_.under_way() > 0) last_seen_moving = now();
    return now() > last_seen_moving + kStandstill;
  });
}

bool Director::operate(const std::string& action) {
  return run("operator", {"/proc/self/exe", "operator", action, endpoint()}) ||
         fail("the operator's action has failed");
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
