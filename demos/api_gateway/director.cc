#include "conclave/api_gateway/director.h"

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <sstream>

#include "conclave/api_gateway/roles.h"
#include "conclave/play/lines.h"

namespace api_gateway {
namespace {

using play::seconds;
using play::StoryTime;
using play::Tone;

constexpr int kBackends = 12;
constexpr int kReplacedAtOnce = 3;
constexpr std::size_t kCallsRemembered = 40;  // enough to go round all backends twice

}  // namespace

bool Director::play() {
  return begin() && release() && kill_backends() && kill_store_leader();
}

bool Director::begin() {
  screen().heading("1. A store of three members, twelve backends, two nginx, a gRPC client");
  if (!start_store(3)) return false;
  if (!start_backends(kBackends) || !start_gateway() || !start_gateway()) return false;
  if (!start_grpc_client() || !wait_for_gateways()) return false;
  return start_load() && wait_for_requests(500);
}

bool Director::release() {
  screen().heading("2. A new release: backends drain and are replaced, three at a time");
  for (int round = 0; round < 2; ++round) {
    const std::vector<std::string> old(expected_.begin(),
                                       std::next(expected_.begin(), kReplacedAtOnce));
    if (!start_backends(kReplacedAtOnce)) return false;
    for (const std::string& name : old) {
      expected_.erase(name);
      leaving_.insert(name);
      stage().child(name).signal(SIGTERM);
    }
    if (!wait_for_gateways()) return false;
    if (!wait_for("they end", [this] { return leaving_.empty(); })) return false;
  }
  return wait_for_requests(200);
}

bool Director::kill_backends() {
  screen().heading("3. Two backends die (SIGKILL). Their leases have to expire first");
  for (int i = 0; i < 2; ++i) {
    const std::string name = *expected_.begin();
    const StoryTime killed = now();
    const auto alive_at = time_ms();
    ++calls_at_risk_;
    stage().child(name).kill();
    traffic().killed(backends_.at(name), alive_at, time_ms());
    screen().event(killed, name, "is killed");
    stage().remove(name);
    expected_.erase(name);
    if (!wait_for_gateways()) return false;
    deaths_noticed_after_.push_back(now() - killed);
  }
  calls_at_risk_ = 0;
  return wait_for_requests(200);
}

bool Director::kill_store_leader() {
  screen().heading("4. The leader of the store dies. The gateways go on, and so do changes");
  if (!kill_leading_server() || !wait_for_requests(500)) return false;
  return start_backends(2) && wait_for_gateways() && wait_for_requests(200);
}

bool Director::sum_up() {
  if (traffic().answered() == 0) return true;
  screen().heading("What became of the requests");
  listen(StoryTime(0));
  screen().text(std::to_string(traffic().answered()) + " were answered.");
  screen().text(std::to_string(traffic().interrupted()) +
                " were under way on a backend when it was killed.");
  for (const StoryTime time : deaths_noticed_after_) {
    screen().text("Both gateways had moved on " + seconds(time) + " after a death.");
  }
  screen().text(std::to_string(calls_answered_) + " gRPC calls were answered, and " +
                std::to_string(calls_interrupted_) + " met a backend as it was killed.");
  if (traffic().lost().empty() && calls_lost_ == 0) {
    screen().text("No other request failed.", Tone::good);
    return true;
  }
  show_lost_requests();
  screen().text("LOST: " + std::to_string(traffic().lost().size()) + " other requests and " +
                    std::to_string(calls_lost_) + " other gRPC calls have failed.",
                Tone::bad);
  return false;
}

void Director::hear(const std::string& who, const std::string& line) {
  if (hear_traffic(who, line)) return;
  if (who == "grpc") return hear_call(line);
  std::istringstream words(line);
  std::string verb;
  words >> verb;
  if (verb == "serves") {
    std::string grpc_address;
    words >> backends_[who] >> grpc_address;
    grpc_backends_[grpc_address] = who;
    return;
  }
  screen().event(now(), who, line, verb == "error" ? Tone::bad : Tone::plain);
}

void Director::hear_call(const std::string& line) {
  if (line.starts_with("answered ")) {
    ++calls_answered_;
    last_called_.push_back(grpc_backends_[line.substr(line.find(' ') + 1)]);
    if (last_called_.size() > kCallsRemembered) last_called_.pop_front();
  } else if (calls_at_risk_ > 0) {
    --calls_at_risk_;
    ++calls_interrupted_;
  } else {
    ++calls_lost_;
    screen().event(now(), "grpc", line, Tone::bad);
  }
}

bool Director::on_end(const std::string& who) {
  if (leaving_.erase(who) == 0 || stage().child(who).exit_status() != 0) return false;
  listen(StoryTime(0));  // what it printed last
  stage().remove(who);
  return true;
}

void Director::update() {
  std::string line = std::to_string(traffic().answered()) + " answered, " +
                     std::to_string(traffic().interrupted()) + " interrupted, " +
                     std::to_string(traffic().lost().size()) + " lost";
  for (const auto& [gateway, names] : sends_to()) {
    line += " | " + gateway + ": " + std::to_string(names.size()) + " backends";
  }
  screen().status({line});
}

bool Director::start_backends(int count) {
  for (int i = 0; i < count; ++i) {
    char name[16];
    std::snprintf(name, sizeof(name), "api-%02d", ++backends_begun_);
    if (!checked(stage().start_role(name, {"backend", name, endpoint()}))) return false;
    expected_.insert(name);
  }
  return wait_for("the new backends serve", [this] {
    return std::ranges::all_of(expected_,
                               [this](const auto& name) { return backends_.contains(name); });
  });
}

bool Director::start_grpc_client() {
  const conclave::Result<int> port = play::free_port();
  if (!port) return fail(port.error().message);
  const std::string command = play::own_directory() + "/conclave";
  const std::string bridge = "127.0.0.1:" + std::to_string(*port);
  const std::string bootstrap = stage().directory() / "grpc.json";
  if (!run("bootstrap", {"/bin/sh", "-c", R"("$0" xds --listen "$1" --bootstrap grpc > "$2")",
                         command, bridge, bootstrap})) {
    return fail("there is no bootstrap file for the gRPC client");
  }
  ::setenv("GRPC_XDS_BOOTSTRAP", bootstrap.c_str(), 1);  // NOLINT(concurrency-mt-unsafe)
  return checked(stage().start("xds", {command, "xds", "--listen", bridge})) &&
         wait_for("conclave xds listens", [&] { return play::accepts_connections(bridge); }) &&
         checked(stage().start_role("grpc", {"grpc-client"}));
}

bool Director::wait_for_gateways() {
  const bool came = wait_for("both gateways know the backends", [this] {
    return sends_to().size() == 2 && std::ranges::all_of(sends_to(), [this](const auto& gateway) {
             return gateway.second == expected_;
           });
  });
  if (!came) return false;
  screen().event(now(), "gateways",
                 "both send to " + std::to_string(expected_.size()) + " backends, " +
                     *expected_.begin() + " to " + *expected_.rbegin());
  const auto follows = [this] {
    return Names(last_called_.begin(), last_called_.end()) == expected_;
  };
  if (!wait_for("the gRPC client calls the same backends", follows)) return false;
  screen().event(now(), "grpc", "calls the same, by xDS and with no reload");
  return true;
}

int run_director(const std::string& server, const std::string& nginx) {
  auto directory = play::TemporaryDirectory::make();
  if (!directory) {
    std::fprintf(stderr, "api_gateway: %s\n", directory.error().message.c_str());
    return 1;
  }
  return Director(server, std::move(*directory), nginx).perform();
}

}  // namespace api_gateway
