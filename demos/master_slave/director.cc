#include "conclave/master_slave/director.h"

#include <csignal>
#include <cstdio>

#include "conclave/master_slave/roles.h"
#include "conclave/master_slave/verdict.h"

namespace master_slave {
namespace {

using play::seconds;
using play::Tone;
using std::chrono::milliseconds;

constexpr int kWritesInBetween = 30;

std::string numbered(const std::string& name, int number) {
  return name + "-" + std::to_string(number);
}

}  // namespace

bool Director::play() {
  return gather() && work() && kill_leader() && work() && pause_leader() && work() &&
         wake_former_leader() && work() && retire_leader() && work() && kill_store_leader();
}

bool Director::gather() {
  screen().heading("1. Three masters campaign; five slaves follow whoever leads");
  return start_servers(3) && start_cast() && succeeded(0);
}

bool Director::kill_leader() {
  screen().heading("2. The leader dies (SIGKILL): its lease must expire first");
  const std::int64_t fence = story_.latest_fence();
  const std::string name = leader().master;
  end_term(now(), "kills " + name, "killed");
  stage().remove(name);
  return succeeded(fence);
}

bool Director::pause_leader() {
  screen().heading("3. The next leader is paused past its TTL (SIGSTOP)");
  woken_fence_ = story_.latest_fence();
  woken_ = leader().master;
  return pause_between_check_and_write(woken_) && succeeded(woken_fence_);
}

bool Director::pause_between_check_and_write(const std::string& master) {
  constexpr int kAttempts = 20;
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    if (!wait_for(master + " prepares a write", [&] { return story_.has_write_pending(master); })) {
      return false;
    }
    stage().child(master).pause();
    const StoryTime paused = now();
    // If the write had been sent before the pause, it arrives within this time, and the next round
    // tries again.
    while (now() < paused + milliseconds(200)) listen(milliseconds(20));
    if (story_.has_write_pending(master)) {
      end_term(paused, "pauses " + master + " between its check and its write", "paused");
      return true;
    }
    stage().child(master).signal(SIGCONT);
  }
  return fail("no pause fell between a check and a write of " + master);
}

bool Director::wake_former_leader() {
  screen().heading("4. It wakes up (SIGCONT) and does not know that it leads no more");
  const int campaigns = story_.campaigns_of(woken_);
  screen().event(now(), "director", "wakes " + woken_);
  stage().child(woken_).signal(SIGCONT);
  if (!wait_for("the late write arrives", [this] { return !story_.has_write_pending(woken_); })) {
    return false;
  }
  if (story_.term_of(woken_fence_).refused == 0) return fail("the late write was accepted");
  return wait_for(woken_ + " campaigns again",
                  [&] { return story_.campaigns_of(woken_) > campaigns; });
}

bool Director::retire_leader() {
  screen().heading("5. A leader that is asked to go (SIGTERM) resigns: no lease to wait for");
  const std::int64_t fence = story_.latest_fence();
  const std::string name = leader().master;
  end_term(now(), "asks " + name + " to go", "resigned");
  stage().child(name).signal(SIGTERM);
  if (!wait_for(name + " goes", [&] { return !stage().child(name).is_running(); })) return false;
  listen(milliseconds(0));
  stage().remove(name);
  return succeeded(fence);
}

bool Director::kill_store_leader() {
  screen().heading("6. The store itself loses its leader: the masters hardly notice");
  return kill_leading_server() && work() && work();
}

bool Director::succeeded(std::int64_t fence) {
  return wait_for("a new leader writes and all slaves follow it", [&] {
    const std::int64_t latest = story_.latest_fence();
    return latest > fence && leader().accepted > 0 && story_.followers_of(latest) == kSlaves;
  });
}

bool Director::work() {
  const int enough = story_.accepted() + kWritesInBetween;
  return wait_for("the leader works", [&] { return story_.accepted() >= enough; });
}

bool Director::start_cast() {
  const auto listens = [this](const std::string& who) {
    return wait_for(who + " listens", [this, who] { return !story_.address_of(who).empty(); });
  };
  const auto start = [this](const std::string& name, std::vector<std::string> arguments) {
    return checked(stage().start_role(name, std::move(arguments)));
  };
  if (!start("resource", {"resource"}) || !listens("resource")) return false;
  for (int number = 1; number <= kMasters; ++number) {
    const std::string name = numbered("master", number);
    if (!start(name, {"master", name, endpoint(), story_.address_of("resource")})) return false;
  }
  for (int number = 1; number <= kSlaves; ++number) {
    if (!start(numbered("slave", number), {"slave", endpoint()})) return false;
  }
  return true;
}

int run_director(const std::string& server) {
  auto directory = play::TemporaryDirectory::make();
  if (!directory) {
    std::fprintf(stderr, "master_slave: %s\n", directory.error().message.c_str());
    return 1;
  }
  return Director(server, std::move(*directory)).perform();
}

void Director::hear(const std::string& who, const std::string& line) {
  const int refused = story_.refused();
  const auto told = story_.hear(now(), who, line);
  if (!told) return;
  screen().event(now(), who.starts_with("slave") ? "slaves" : who, *told,
                 story_.refused() > refused ? Tone::bad : Tone::plain);
}

void Director::update() {
  const std::int64_t fence = story_.latest_fence();
  const auto ending = endings_.find(fence);
  std::string leads = "nobody leads yet";
  if (ending != endings_.end()) {
    leads = "nobody leads for " + seconds(now() - ending->second.at);
  } else if (fence != 0) {
    leads = leader().master + " leads for " + seconds(now() - leader().since) + ", fence " +
            std::to_string(fence);
  }
  screen().status({leads + " | writes: " + std::to_string(story_.accepted()) +
                   ", refused: " + std::to_string(story_.refused()) + " | slaves: " +
                   std::to_string(story_.followers_of(fence)) + " of " + std::to_string(kSlaves)});
}

void Director::end_term(StoryTime at, const std::string& deed, const std::string& ending) {
  endings_[story_.latest_fence()] = {at, ending};
  screen().event(at, "director", deed);
}

bool Director::sum_up() {
  if (story_.terms().empty()) return true;
  show_terms();
  const Verdict verdict = judge(story_.journal());
  screen().text("");
  for (const std::string& violation : verdict.violations) screen().text(violation, Tone::bad);
  screen().text(std::to_string(verdict.accepted) + " writes accepted, " +
                std::to_string(verdict.refused) + " refused by fence.");
  if (verdict.safe()) {
    screen().text("Never did two masters both get a write through.", Tone::good);
  } else {
    screen().text("NOT SAFE: the journal holds writes that should not be there.", Tone::bad);
  }
  return verdict.safe();
}

void Director::show_terms() {
  screen().heading("fence  master    leads since  writes  refused  slaves waited  ended");
  for (const auto& [fence, term] : story_.terms()) {
    const auto ending = endings_.find(fence);
    const StoryTime waited = term.longest_gap();
    char row[100];
    std::snprintf(row, sizeof(row), "%5lld  %-8s  %11s  %6d  %7d  %13s  %s",
                  static_cast<long long>(fence), term.master.c_str(), seconds(term.since).c_str(),
                  term.accepted, term.refused, waited.count() == 0 ? "-" : seconds(waited).c_str(),
                  ending == endings_.end() ? "leads" : ending->second.how.c_str());
    screen().text(row);
  }
}

}  // namespace master_slave
