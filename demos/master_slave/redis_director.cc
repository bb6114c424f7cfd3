#include "conclave/master_slave/redis_director.h"

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <filesystem>
#include <future>
#include <utility>

#include <unistd.h>

#include "conclave/master_slave/report.h"
#include "conclave/master_slave/roles.h"

namespace master_slave {
namespace {

// `INFO replication` as one line, with a space after each field.
std::string replication_of(const std::string& address) {
  play::LineClient redis(address);
  return ask_redis(
      redis,
      R"(EVAL "return {ok = string.gsub(redis.call('info', 'replication'), '%s+', ' ')}" 0)");
}

bool has_field(const std::string& info, const std::string& field) {
  return info.find(' ' + field + ' ') != std::string::npos;
}

}  // namespace

bool RedisDirector::play() {
  is_played_ = gather() && kill_master() && freeze_master() && cut_off_master() && hand_over();
  if (is_played_) dismiss();
  return is_played_;
}

bool RedisDirector::gather() {
  screen().heading("1. Three Redis servers; a writer finds their master in the registry");
  if (!start_server() ||
      !checked(stage().start("changes", command({"watch", "--prefix", "+svc/db/", "--rev=1"}))) ||
      !checked(stage().start("registry", command({"discover", "db", "--watch", "-w", "addr"})))) {
    return false;
  }
  for (const char* name : {"redis-1", "redis-2", "redis-3"}) {
    const conclave::Result<int> port = play::free_port();
    if (!port) return fail(port.error().message);
    const Machine& machine = machines_.emplace_back(Machine{name, std::to_string(*port)});
    if (!checked(stage().start_role(machine.relay(), {"relay", endpoint()})) ||
        !wait_for("the relay listens", [&] { return !machine.relay_address.empty(); }) ||
        !boot(machine)) {
      return false;
    }
  }
  return settled();
}

bool RedisDirector::kill_master() {
  screen().heading("2. The master and its conclave die (SIGKILL); it comes back empty");
  const Machine& former = master();
  screen().event(now(), "director", "kills " + former.name);
  stage().remove(former.redis());
  stage().remove(former.name);
  if (!replaced(former)) return false;
  screen().event(now(), "director", "starts " + former.name);
  return boot(former) && settled() && count_losses("killed");
}

bool RedisDirector::freeze_master() {
  screen().heading("3. The master's Redis freezes (SIGSTOP), fails its check, and thaws");
  const Machine& former = master();
  play::LineClient client(former.address());
  if (ask_redis(client, "PING") != "+PONG") return fail(former.name + " does not answer");
  screen().event(now(), "director", "freezes " + former.name);
  stage().child(former.redis()).pause();
  return replaced(former) && thaw(former, client) && settled() && count_losses("frozen");
}

// `client` still believes in the former master, and its write is there before any hook can be.
bool RedisDirector::thaw(const Machine& former, play::LineClient& client) {
  auto late = std::async(std::launch::async, [&] { return ask_redis(client, "SADD late 1"); });
  late.wait_for(std::chrono::milliseconds(100));
  screen().event(now(), "director", "thaws " + former.name + "; an old client's write is waiting");
  stage().child(former.redis()).signal(SIGCONT);
  const auto refusal = [](const std::string& answer) {
    return "is refused: " + (answer.empty() ? "hung up" : answer.substr(1, answer.find(' ') - 1));
  };
  const std::string first = late.get();
  if (first != ":1") {
    screen().event(now(), "client", "its write " + refusal(first));
  } else if (ask_redis(client, "WAIT 1 300") == ":1") {
    return fail("a replica has confirmed a write of the former master");
  } else {
    screen().event(now(), "client", "its write slips in, but WAIT shows that it does not count");
  }
  const std::string second = ask_redis(client, "SADD late 2");
  if (second == ":1") return fail("the former master goes on taking writes");
  screen().event(now(), "client", "its next write " + refusal(second));
  return true;
}

bool RedisDirector::cut_off_master() {
  screen().heading("4. The master is cut off from the store, and demotes itself in time");
  const Machine& former = master();
  screen().event(now(), "director", "cuts off " + former.name);
  stage().child(former.relay()).pause();
  if (!wait_for("another leads", [&] { return &master() != &former; })) return false;
  play::LineClient client(former.address());
  if (ask_redis(client, "SADD late 3") == ":1") return fail(former.name + " still takes writes");
  if (!replaced(former)) return false;
  screen().event(now(), "director", "connects " + former.name + " again");
  stage().child(former.relay()).signal(SIGCONT);
  return settled() && count_losses("cut off");
}

bool RedisDirector::hand_over() {
  screen().heading("5. A planned hand-over, while the writer writes");
  const Machine& successor = machines_[(master_ + 1) % machines_.size()];
  screen().event(now(), "director", "conclave elect db --hand-over " + successor.address());
  if (!run("operator", command({"elect", "db", "--hand-over", successor.address()}))) {
    return fail("the hand-over has failed");
  }
  return wait_for(successor.name + " leads", [&] { return &master() == &successor; }) &&
         settled() && count_losses("hand-over");
}

// In good order, so that no hook outlives the demo; the master last, so that nobody succeeds it.
void RedisDirector::dismiss() {
  screen().heading("6. All stop");
  const std::size_t last = master_;
  for (std::size_t i = 1; i <= machines_.size(); ++i) {
    const std::string& name = machines_[(last + i) % machines_.size()].name;
    stage().child(name).signal(SIGTERM);
    is_played_ =
        wait_for(name + " stops", [&] { return !stage().child(name).is_running(); }) && is_played_;
    stage().remove(name);
  }
}

bool RedisDirector::boot(const Machine& machine) {
  // It starts as a replica of nobody: only the election makes a master.
  const std::vector<std::string> redis = {programs_ + "/redis-server",
                                          "--bind 127.0.0.1",
                                          "--port " + machine.port,
                                          "--replicaof 127.0.0.1 0",
                                          "--repl-diskless-sync-delay 0",
                                          "--logfile /dev/stderr",
                                          "--dbfilename " + machine.name + ".rdb",
                                          "--dir",
                                          stage().directory().string()};
  std::error_code ignored;
  std::filesystem::remove(stage().directory() / (machine.name + ".rdb"), ignored);
  // clang-format off
  const std::vector<std::string> elect = {
      "/usr/bin/env", "PATH=" + programs_ + ":/usr/bin:/bin", "REDIS_PORT=" + machine.port,
      "REDIS_NOTES=" + stage().directory().string(),
      play::own_directory() + "/conclave", "--endpoints", machine.relay_address,
      "elect", "db", machine.address(), "--stay", "--ttl", "8", "--register", "db",
      "--hooks", CONCLAVE_REDIS_HOOKS, "--copies", "1", "--fall", "2", "--check-timeout", "3s"};
  // clang-format on
  return checked(stage().start(machine.redis(), redis)) &&
         wait_for("Redis listens", [&] { return play::accepts_connections(machine.address()); }) &&
         checked(stage().start(machine.name, elect));
}

std::vector<std::string> RedisDirector::command(std::vector<std::string> words) const {
  words.insert(words.begin(), {play::own_directory() + "/conclave", "--endpoints", endpoint()});
  return words;
}

bool RedisDirector::replaced(const Machine& former) {
  return wait_for("another leads", [&] { return &master() != &former; }) && writer_gets_through();
}

bool RedisDirector::settled() {
  const auto has_its_role = [this](const Machine& machine) {
    const std::string info = replication_of(machine.address());
    if (&machine == &master()) return has_field(info, "role:master");
    return has_field(info, "master_port:" + master().port) &&
           has_field(info, "master_link_status:up");
  };
  const auto all_stand = [this] {
    candidates_ = 0;
    return run("queue", command({"get", "--prefix", "db/", "--keys-only"})) &&
           candidates_ == machines_.size();
  };
  return wait_for("two replicas follow the master",
                  [&] {
                    return has_master_ && std::ranges::all_of(machines_, has_its_role) &&
                           all_stand();
                  }) &&
         writer_gets_through();
}

bool RedisDirector::writer_gets_through() {
  const std::size_t enough = writer_.acknowledged().size() + 50;
  return wait_for("the master takes writes",
                  [&] { return writer_.acknowledged().size() >= enough; });
}

bool RedisDirector::count_losses(const std::string& step) {
  const std::vector<int> writes = writer_.acknowledged();
  Losses losses{.step = step, .acknowledged = writes.size() - counted_};
  play::LineClient redis(master().address());
  while (counted_ < writes.size()) {
    std::string count_missing =
        R"(EVAL "local n = #ARGV for _, w in ipairs(ARGV) do )"
        R"(n = n - redis.call('sismember', KEYS[1], w) end return n" 1 writes)";
    for (int batch = 0; batch < 500 && counted_ < writes.size(); ++batch) {
      count_missing.append(" ").append(std::to_string(writes[counted_++]));
    }
    const std::string missing = ask_redis(redis, count_missing);
    if (!missing.starts_with(':')) return fail("the master does not tell which writes it has");
    losses.lost += std::stoul(missing.substr(1));
  }
  losses_.push_back(losses);
  return true;
}

int run_relay(const std::string& target) {
  const conclave::Result<play::LineServer> server = play::LineServer::listen();
  if (!server) {
    std::fprintf(stderr, "master_slave: %s\n", server.error().message.c_str());
    return 1;
  }
  report(server->address());
  server->relay_to(target);
}

int run_redis_director(const std::string& server, const std::string& programs) {
  for (const char* program : {"/redis-server", "/redis-cli"}) {
    if (::access((programs + program).c_str(), X_OK) == 0) continue;
    std::printf("The act with Redis is skipped: there is no %s%s.\n", programs.c_str(), program);
    std::printf("`scripts/setup.sh demo` unpacks it in build/peers/usr/bin.\n");
    return 0;
  }
  auto directory = play::TemporaryDirectory::make();
  if (!directory) {
    std::fprintf(stderr, "master_slave: %s\n", directory.error().message.c_str());
    return 1;
  }
  return RedisDirector(server, std::filesystem::absolute(programs), std::move(*directory))
      .perform();
}

void RedisDirector::hear(const std::string& who, const std::string& line) {
  if (who == "registry") hear_discovery(line);
  if (who == "changes") hear_registry_change(line);
  if (who == "queue" && !line.empty()) ++candidates_;
  if (who == "operator") screen().event(now(), who, line);
  for (Machine& machine : machines_) {
    if (who == machine.relay()) machine.relay_address = line;
    // Beside what its hooks print, `conclave elect` prints its key and value.
    if (who == machine.name && line.find(' ') != std::string::npos) {
      screen().event(now(), who, line);
    }
  }
}

// An answer of `conclave discover` has a line for each address, and ends with an empty one.
void RedisDirector::hear_discovery(const std::string& line) {
  if (!line.empty()) {
    discovered_.push_back(line);
    return;
  }
  const std::string address = discovered_.size() == 1 ? discovered_[0] : "";
  discovered_.clear();
  writer_.write_to(address);
  const auto named = std::ranges::find(machines_, address, &Machine::address);
  const bool had_master = std::exchange(has_master_, named != machines_.end());
  if (has_master_) {
    master_ = static_cast<std::size_t>(named - machines_.begin());
    screen().event(now(), "registry", "names " + named->name + ", " + address, play::Tone::good);
  } else if (had_master) {
    screen().event(now(), "registry", "names no master");
  }
}

// `conclave discover` may merge changes, so the verdict rests on `conclave watch`, which has each.
void RedisDirector::hear_registry_change(const std::string& line) {
  if (registry_change_ == "PUT") registered_.insert(line);
  if (registry_change_ == "DELETE") registered_.erase(line);
  registry_change_ = line;
  registered_most_ = std::max(registered_most_, registered_.size());
}

void RedisDirector::update() {
  screen().status({"master: " + (has_master_ ? master().name : "none") +
                   " | acknowledged writes: " + std::to_string(writer_.acknowledged().size())});
}

bool RedisDirector::sum_up() {
  if (!is_played_) return false;
  screen().heading("step       acknowledged writes  lost");
  for (const Losses& losses : losses_) {
    char row[80];
    std::snprintf(row, sizeof(row), "%-9s  %19zu  %4zu", losses.step.c_str(), losses.acknowledged,
                  losses.lost);
    screen().text(row);
  }
  screen().text("");
  screen().text("Redis acknowledges a write before a replica has it. A master that dies or");
  screen().text("freezes loses what it has not sent: seldom anything within one machine, but");
  screen().text("over a network its last writes. No election can bring those back.");
  screen().text("");
  const auto holds = [this](bool is_kept, const std::string& promise) {
    screen().text(is_kept ? promise : "NOT TRUE: " + promise,
                  is_kept ? play::Tone::good : play::Tone::bad);
    return is_kept;
  };
  // No step ends before this is so.
  screen().text("Every former master became a replica.", play::Tone::good);
  const bool one_master = holds(registered_most_ == 1, "The registry never named two masters.");
  return holds(losses_.back().lost == 0, "The hand-over lost no acknowledged write.") && one_master;
}

}  // namespace master_slave
