#include "conclave/os_upgrade/director.h"

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <vector>

#include "conclave/os_upgrade/plan.h"
#include "conclave/play/lines.h"

namespace os_upgrade {
namespace {

using play::StoryTime;
using play::Tone;

constexpr char kRogueHost[] = "host-9";
constexpr StoryTime kBootTime{500};
constexpr StoryTime kTimerPeriod{500};
// A host's web server has the host's name on the stage. Its other processes add these suffixes.
constexpr char kRegisterSuffix[] = ".register";
constexpr char kRolloutSuffix[] = ".rollout";

std::string host_of_process(const std::string& who) {
  return who.substr(0, who.find('.'));
}

}  // namespace

bool Director::play() {
  return begin() && stop_bad_release() && start_good_release() && lose_host() && finish();
}

bool Director::begin() {
  screen().heading("1. Nine hosts in three racks serve requests");
  if (!has_gateway()) screen().text("There is no nginx, so no requests are sent. See --help.");
  const conclave::Result<int> port = play::free_port();
  if (!port) return fail(port.error().message);
  port_ = *port;
  if (!start_store(1)) return false;
  for (const auto& [name, host] : fleet_.hosts()) {
    if (!boot(host)) return false;
  }
  // nginx cannot start without a backend.
  if (has_gateway() && !(operate(wait_for_first_server()) && start_gateway())) return false;
  const auto all_serve = [this] {
    return fleet_.in_service() == kHosts && (!has_gateway() || !sends_to().empty());
  };
  if (!wait_for("all hosts serve", all_serve)) return false;
  fleet_.start_counting();
  has_begun_ = true;
  return !has_gateway() || (start_load() && wait_for_requests(50));
}

bool Director::stop_bad_release() {
  screen().heading("2. Release 8.1 is bad. Only the canary gets it");
  if (!operate(start_first_release(options_.drains))) return false;
  for (const auto& [name, host] : fleet_.hosts()) timer_at_[name] = now();
  // The host's run has ended, and so recorded the failure, once its timer is set again.
  const auto has_failed = [this] {
    return fleet_.count(Host::State::failed) > 0 && timer_at_.contains(kCanary);
  };
  return wait_for("the canary fails", has_failed) && operate(rollout_command("status")) &&
         ask_witness() &&
         (fleet_.count(Host::State::waits) == kHosts - 1 ||
          fail("the bad release has got past the canary"));
}

bool Director::start_good_release() {
  screen().heading("3. The operator starts 8.2: the canary, two more hosts, then the rest");
  return operate(start_better_release()) && wait_for("the canary is back in service", [this] {
           return fleet_.count(Host::State::upgraded) > 0 && fleet_.in_service() == kHosts;
         });
}

bool Director::lose_host() {
  if (!wait_for("the second wave opens", [this] { return fleet_.in_service() < kHosts; })) {
    return false;
  }
  screen().heading("4. A host dies by itself. The rollout slows down to keep six in service");
  const auto alive_at = api_gateway::time_ms();
  switch_off(kCanary);
  traffic().killed(address_of(fleet_.hosts().at(kCanary)), alive_at, api_gateway::time_ms());
  screen().event(now(), kCanary, "dies, and stays dead");
  const auto last_wave_works = [this] {
    return fleet_.count(Host::State::upgraded) + fleet_.count(Host::State::upgrades) > kSecondWave;
  };
  return wait_for("the last wave opens", last_wave_works) && operate(rollout_command("status"));
}

bool Director::finish() {
  const auto all_done = [this] {
    return fleet_.count(Host::State::upgraded) == kHosts && fleet_.in_service() == kHosts - 1;
  };
  return wait_for("all hosts are upgraded, and the living ones serve", all_done) &&
         operate(rollout_command("wait")) && (!has_gateway() || wait_for_requests(50));
}

bool Director::sum_up() {
  if (interrupted_by() != 0 || !has_begun_) return true;
  screen().heading("The verdict");
  const bool has_served = judge_service();
  const bool proven = !witness_objects_ && ask_witness();
  if (proven) {
    screen().text("No limit was exceeded at any revision.", Tone::good);
  } else {
    screen().text("NOT SAFE: the store's history does not show that the limits were kept.",
                  Tone::bad);
  }
  return has_served && proven;
}

bool Director::judge_service() {
  if (!has_gateway()) return true;
  screen().text(std::to_string(traffic().answered()) + " requests were answered. " +
                std::to_string(traffic().interrupted()) + " were under way on the host that died.");
  const bool none_lost = traffic().lost().empty();
  show_lost_requests();
  screen().text(none_lost ? "The upgrade caused no failed request."
                          : "LOST: " + std::to_string(traffic().lost().size()) +
                                " other requests have failed.",
                none_lost ? Tone::good : Tone::bad);
  const bool kept_up = fleet_.fewest_in_service() >= kKeepUp;
  screen().text(std::string(kept_up ? "" : "TOO FEW: ") + "At the lowest point, " +
                    std::to_string(fleet_.fewest_in_service()) + " hosts were in service; " +
                    std::to_string(kKeepUp) + " are needed.",
                kept_up ? Tone::good : Tone::bad);
  return none_lost && kept_up;
}

void Director::hear(const std::string& who, const std::string& line) {
  if (hear_traffic(who, line)) {
    if (who == "load") return;
    const Names& names = sends_to().at(who);
    fleet_.gateway_sends_to(names);
    std::string text = "sends to hosts";
    for (const std::string& name : names) text += " " + name.substr(name.find('-') + 1);
    if (has_begun_ || std::ssize(names) == kHosts) screen().event(now(), "nginx", text);
    return;
  }
  const std::string name = host_of_process(who);
  if (!fleet_.hosts().contains(name)) {
    // Of the rollout's status, the first line and the obstacles tell the story.
    if (line.starts_with("  ") && !line.starts_with("  nobody")) return;
    return screen().event(now(), who, line, line.starts_with("BROKEN") ? Tone::bad : Tone::plain);
  }
  fleet_.hear(name, line);
  if (line != "serves") screen().event(now(), name, line);
  if (line != "reboots") return;
  switch_off(name);
  boots_at_[name] = timer_at_[name] = now() + kBootTime;
}

bool Director::on_end(const std::string& who) {
  if (!who.ends_with(kRolloutSuffix)) return false;
  const std::string name = host_of_process(who);
  const bool is_done = stage().child(who).exit_status() == 0;
  listen(StoryTime(0));  // what it printed last
  stage().remove(who);
  if (is_done) {
    fleet_.is_done(name);
    screen().event(now(), name, "is done");
  } else {
    timer_at_[name] = now() + kTimerPeriod;
  }
  return true;
}

void Director::update() {
  std::erase_if(boots_at_, [this](const auto& due) {
    return now() >= due.second && boot(fleet_.hosts().at(due.first));
  });
  std::erase_if(timer_at_, [this](const auto& due) {
    return now() >= due.second && run_timer(fleet_.hosts().at(due.first));
  });
  std::vector<std::string> picture = fleet_.picture();
  picture.push_back("  " + std::to_string(traffic().answered()) + " requests answered, " +
                    std::to_string(traffic().lost().size()) + " lost by the upgrade");
  screen().status(picture);
}

bool Director::boot(const Host& host) {
  const std::string address = address_of(host);
  return checked(stage().start_role(host.name, {"serve", address})) &&
         checked(stage().start(host.name + kRegisterSuffix, register_server(host, address)));
}

bool Director::run_timer(const Host& host) {
  const auto disk = stage().directory() / host.name;
  return checked(stage().start(host.name + kRolloutSuffix,
                               options_.rogue && host.name == kRogueHost
                                   ? upgrade_without_permit(host, disk)
                                   : take_part(host, address_of(host), disk, options_.drains)));
}

void Director::switch_off(const std::string& name) {
  for (const char* suffix : {"", kRegisterSuffix, kRolloutSuffix}) stage().remove(name + suffix);
  fleet_.goes_down(name);
}

std::string Director::address_of(const Host& host) const {
  return host.ip + ":" + std::to_string(port_);
}

bool Director::operate(const Command& command) {
  return run("operator", command) || fail("the operator's command has failed");
}

bool Director::ask_witness() {
  witness_objects_ = !run("witness", {"/proc/self/exe", "witness", endpoint()});
  return !witness_objects_;
}

int run_director(const Options& options) {
  auto directory = play::TemporaryDirectory::make();
  if (!directory) {
    std::fprintf(stderr, "os_upgrade: %s\n", directory.error().message.c_str());
    return 1;
  }
  // The hosts' shell lines call `conclave` and `os_upgrade`. This process has only one thread.
  const std::string path = play::own_directory() + ":/usr/bin:/bin";
  ::setenv("PATH", path.c_str(), 1);  // NOLINT(concurrency-mt-unsafe)
  return Director(options, std::move(*directory)).perform();
}

}  // namespace os_upgrade
