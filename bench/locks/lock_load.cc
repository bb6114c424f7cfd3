// Takes locks and permits through the library, as a user's program does. Each contender is a
// thread. go/ and curator/ have twins with the same arguments and output. The benchmark also builds
// this file against the last release, so it may use only what that release's headers have.
#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <iostream>
#include <latch>
#include <map>
#include <memory>
#include <sstream>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <unistd.h>

#include "conclave/client/client.h"
#include "conclave/election/election.h"
#include "conclave/lock/mutex.h"
#include "conclave/registry/registry.h"
#include "conclave/semaphore/semaphore.h"

namespace {

using Clock = std::chrono::steady_clock;
using Seconds = std::chrono::duration<double>;

constexpr char kLoadUsage[] = R"(usage: lock-load NAME SECONDS WARM_UP_SECONDS

Each line of the input is `ENDPOINTS ROUND`. These are the rounds:

  put:N          N contenders write the key NAME
  read:N         N contenders read the key NAME, linearizably
  lock:N         N contenders take the lock NAME and release it at once
  write:N        the same, with one guarded write in each turn
  leave:N        as lock, but nobody waits for the answer to a release
  semaphore:N:P  as lock, with a semaphore of P permits
  names:N        N threads share one client and session, and each turn locks a new name
  busy:N         the same, while the process also leads an election and is registered
  permits:N:P    N threads share one client and session, and a semaphore of P permits
  clients:C:N:P  C clients with N threads each, and a semaphore of P permits
  zones:N:P      as permits, in 8 zones that may each have a quarter of the permits
  ids:N:P        as permits, and each thread names its run with an id
  durable:N:P    as ids, with durable permits
  acquire:H      one thread takes the last permit, while another client holds H
  try:H          the same with a try
  refusal:H      the same with a try for two permits, which is refused
  tries:N        N threads of one session try once, at the same time, with room for all
  age:N          one contender takes the lock N times; nothing is measured

Clients are spread over the ENDPOINTS (a,b,c); a+b gives one client two members. A round prints
`begin` after its warm-up, `end`, its figures, and `done`. In lock, write, leave and semaphore,
only turns that follow another's turn are counted.
Latency is that of acquire and release together. Exit status 1: an error, or too many holders.
)";

[[noreturn]] void give_up(const std::string& why) {
  std::fprintf(stderr, "lock-load: %s\n", why.c_str());
  std::_Exit(1);
}

template <class T>
T checked(conclave::Result<T>&& result) {
  if (!result) give_up(result.error().message);
  if constexpr (!std::is_void_v<T>) return *std::move(result);
}

std::vector<std::string> split(const std::string& text, char separator) {
  std::vector<std::string> parts;
  std::istringstream stream(text);
  for (std::string part; std::getline(stream, part, separator);) parts.push_back(part);
  return parts;
}

double number_of(const std::string& text, double least) {
  char* end = nullptr;
  const double number = std::strtod(text.c_str(), &end);
  if (text.empty() || *end != '\0' || !(number >= least && number <= 1e9)) {
    give_up("'" + text + "' is no number, or too small or large");
  }
  return number;
}

struct Settings {
  std::vector<std::string> endpoints;
  std::string name;
  Seconds length{};
  Seconds warm_up{};
};

struct Connection {
  explicit Connection(const std::string& endpoints)
      : client(checked(conclave::Client::connect({.endpoints = split(endpoints, '+')}))),
        session(checked(conclave::Session::open(client))) {}

  conclave::Client client;
  conclave::Session session;
};

// What else an application does with its client.
struct OtherRecipes {
  OtherRecipes(Connection& connection, const std::string& name)
      : leadership(
            checked(conclave::Election(connection.session, name + "-leader").campaign("me"))),
        registry(checked(conclave::Registry::open(connection.client))),
        registration(
            checked(registry.announce({.service = name, .id = "me", .address = "127.0.0.1:9"}))) {
    checked(registration.wait());
  }

  conclave::Leadership leadership;
  conclave::Registry registry;
  conclave::Registration registration;
};

// The permits end with the session, so the server's count of transactions has no releases.
void try_at_once(const Settings& settings, const std::string& round) {
  const auto count = static_cast<int>(number_of(round.substr(round.find(':') + 1), 1));
  Connection connection(settings.endpoints.front());
  conclave::Semaphore semaphore(connection.session, settings.name + "-" + round,
                                {.limit = conclave::SemaphoreLimit{.total = {count}}});
  std::latch started(count + 1);
  std::vector<std::unique_ptr<conclave::Permit>> permits(count);
  std::vector<std::jthread> threads;
  threads.reserve(count);
  for (auto& permit : permits) {
    threads.emplace_back([&] {
      started.arrive_and_wait();
      permit = std::make_unique<conclave::Permit>(checked(semaphore.try_acquire()));
    });
  }
  std::puts("begin");
  const Clock::time_point began = Clock::now();
  started.count_down();
  threads.clear();
  std::printf("end\n%s counted=%d rate=%.1f\n", round.c_str(), count,
              count / Seconds(Clock::now() - began).count());
  checked(connection.session.close());
}

enum class Kind : char {
  put,
  read,
  lock,
  write,
  leave,
  semaphore,
  names,
  busy,
  permits,
  clients,
  zones,
  ids,
  durable,
  acquire,
  try_acquire,
  refusal,
  age
};

// What the text of a round asks for.
struct Plan {
  Kind kind = Kind::lock;
  int contenders = 1;
  int shared_clients = 0;  // 0: each contender has its own
  int permits = 0;         // 0: the round takes locks
  int idle_holders = 0;    // they keep that many of the permits
  int turns_max = 0;       // 0: the time ends the round
};

Plan plan_of(const std::string& text) {
  const std::vector<std::string> parts = split(text, ':');
  const auto is = [&](const char* name, std::size_t numbers) {
    return parts.size() == numbers + 1 && parts[0] == name;
  };
  const auto at = [&](std::size_t i) { return static_cast<int>(number_of(parts[i], 1)); };
  if (is("lock", 1)) return {.contenders = at(1)};
  if (is("write", 1)) return {.kind = Kind::write, .contenders = at(1)};
  if (is("leave", 1)) return {.kind = Kind::leave, .contenders = at(1)};
  if (is("put", 1)) return {.kind = Kind::put, .contenders = at(1)};
  if (is("read", 1)) return {.kind = Kind::read, .contenders = at(1)};
  if (is("age", 1)) return {.kind = Kind::age, .turns_max = at(1)};
  if (is("semaphore", 2)) return {.kind = Kind::semaphore, .contenders = at(1), .permits = at(2)};
  for (const auto& [name, kind] : {std::pair("names", Kind::names), {"busy", Kind::busy}}) {
    if (is(name, 1)) return {.kind = kind, .contenders = at(1), .shared_clients = 1};
  }
  for (const auto& [name, kind] : {std::pair("permits", Kind::permits),
                                   {"zones", Kind::zones},
                                   {"ids", Kind::ids},
                                   {"durable", Kind::durable}}) {
    if (!is(name, 2)) continue;
    return {.kind = kind, .contenders = at(1), .shared_clients = 1, .permits = at(2)};
  }
  if (is("clients", 3) && at(1) <= 1'000'000 / at(2)) {
    return {.kind = Kind::clients,
            .contenders = at(1) * at(2),
            .shared_clients = at(1),
            .permits = at(3)};
  }
  for (const auto& [name, kind] : {std::pair("acquire", Kind::acquire),
                                   {"try", Kind::try_acquire},
                                   {"refusal", Kind::refusal}}) {
    if (is(name, 1)) return {.kind = kind, .permits = at(1) + 1, .idle_holders = at(1)};
  }
  give_up("'" + text + "' is no round");
}

conclave::Semaphore semaphore_of(conclave::Session& session, const Settings& settings,
                                 const Plan& plan) {
  std::string name = settings.name + "-" + std::to_string(plan.permits);
  conclave::SemaphoreLimit limit{.total = {plan.permits}};
  if (plan.idle_holders > 0) name += "-held";
  if (plan.kind == Kind::zones) {
    name += "-zones";
    limit.zone = conclave::Share{std::max(1, plan.permits / 4)};
  }
  return {session, name, {.limit = limit}};
}

// A client that holds all permits but one.
class IdleHolders {
 public:
  IdleHolders(const Settings& settings, const Plan& plan)
      : connection_(settings.endpoints.front()) {
    conclave::Semaphore semaphore = semaphore_of(connection_.session, settings, plan);
    permits_.reserve(plan.idle_holders);
    for (int i = 0; i < plan.idle_holders; ++i) permits_.push_back(checked(semaphore.acquire()));
  }
  ~IdleHolders() {
    if (!std::ranges::all_of(permits_, [](const auto& permit) { return permit.valid(); })) {
      give_up("an idle holder has lost its permit");
    }
    checked(connection_.session.close());
  }
  IdleHolders(const IdleHolders&) = delete;
  IdleHolders& operator=(const IdleHolders&) = delete;

 private:
  Connection connection_;
  std::vector<conclave::Permit> permits_;
};

class Round {
 public:
  Round(const Settings& settings, std::string text, const Plan& plan)
      : settings_(settings), text_(std::move(text)), plan_(plan) {
    for (int i = 0; i < plan_.shared_clients; ++i) shared_.push_back(connect(i));
    if (plan_.kind == Kind::busy) {
      others_ = std::make_unique<OtherRecipes>(*shared_.front(), settings.name);
    }
  }

  void run() {
    std::latch connected(plan_.contenders);
    std::vector<std::vector<double>> latencies_us(plan_.contenders);
    std::vector<std::jthread> threads;
    threads.reserve(plan_.contenders);
    for (int i = 0; i < plan_.contenders; ++i) {
      threads.emplace_back([&, i] { contend(i, connected, latencies_us[i]); });
    }
    connected.wait();
    if (plan_.turns_max > 0) return;
    // A client with several members chooses among them only after some writes.
    const bool chooses = settings_.endpoints.front().find('+') != std::string::npos;
    while (chooses && !has_chosen_member()) {
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
    std::this_thread::sleep_for(settings_.warm_up);
    std::puts("begin");
    const std::clock_t cpu_before = std::clock();
    const Clock::time_point began = Clock::now();
    phase_ = Phase::measuring;
    // On a busy machine, a short round may be over before its first turn.
    do {
      std::this_thread::sleep_for(settings_.length);
    } while (!has_counted_ && Clock::now() - began < std::chrono::minutes(1));
    phase_ = Phase::over;
    const double seconds = Seconds(Clock::now() - began).count();
    const double cpu_us = 1e6 * static_cast<double>(std::clock() - cpu_before) / CLOCKS_PER_SEC;
    std::puts("end");
    threads.clear();
    if (others_ && !others_->leadership.valid()) give_up("the load has cost the leadership");
    if (holders_max() == 1 && guarded_count_ != turns_)
      give_up("the shared counter has lost a count");
    std::vector<double> all;
    for (const auto& some : latencies_us) all.insert(all.end(), some.begin(), some.end());
    if (all.empty()) give_up(text_ + ": no turn in the measured time");
    std::ranges::sort(all);
    const auto counted = static_cast<double>(all.size());
    std::printf("%s counted=%zu rate=%.1f p50_us=%.0f p99_us=%.0f cpu_us=%.1f\n", text_.c_str(),
                all.size(), counted / seconds, all[all.size() / 2], all[all.size() * 99 / 100],
                cpu_us / counted);
  }

 private:
  enum class Phase : char { warming_up, measuring, over };

  std::shared_ptr<Connection> connect(int client) const {
    return std::make_shared<Connection>(settings_.endpoints[client % settings_.endpoints.size()]);
  }
  bool has_chosen_member() const { return attempts_ > 8 * plan_.contenders; }
  bool has_new_names() const { return plan_.kind == Kind::names || plan_.kind == Kind::busy; }
  int holders_max() const {
    return has_new_names() ? plan_.contenders : std::max(1, plan_.permits - plan_.idle_holders);
  }

  conclave::PermitOptions options_of(int self) const {
    constexpr int kZones = 8;
    conclave::PermitOptions options;
    options.durable = plan_.kind == Kind::durable;
    if (options.durable || plan_.kind == Kind::ids) options.id = "run-" + std::to_string(self);
    if (plan_.kind == Kind::zones) options.zone = "zone-" + std::to_string(self % kZones);
    if (plan_.kind == Kind::refusal) options.weight = 2;
    return options;
  }

  void contend(int self, std::latch& connected, std::vector<double>& latencies_us) {
    const auto connection = shared_.empty() ? connect(self) : shared_[self % shared_.size()];
    conclave::Session& session = connection->session;
    conclave::Mutex mutex(session, settings_.name);
    conclave::Semaphore semaphore = semaphore_of(session, settings_, plan_);
    const conclave::PermitOptions options = options_of(self);
    const auto take_turn = [&] {
      // Readers begin with writes, so that they choose their member as the other rounds do.
      if (plan_.kind == Kind::put || (plan_.kind == Kind::read && !has_chosen_member())) {
        checked(connection->client.put(settings_.name, "value"));
        return phase_ == Phase::measuring;
      }
      if (plan_.kind == Kind::read) {
        checked(connection->client.get(settings_.name));
        return phase_ == Phase::measuring;
      }
      if (has_new_names()) return hold(self, checked(lock_new_name(session)));
      if (plan_.permits == 0) return hold(self, checked(mutex.acquire()));
      if (plan_.kind == Kind::refusal) return expect_refusal(semaphore.try_acquire(options));
      const bool tries = plan_.kind == Kind::try_acquire;
      return hold(self,
                  checked(tries ? semaphore.try_acquire(options) : semaphore.acquire(options)));
    };
    connected.arrive_and_wait();
    while (phase_ != Phase::over && (plan_.turns_max == 0 || turns_ < plan_.turns_max)) {
      const Clock::time_point began = Clock::now();
      ++attempts_;
      if (!take_turn()) continue;
      has_counted_ = true;
      latencies_us.push_back(1e6 * Seconds(Clock::now() - began).count());
    }
    while (open_releases_ > 0) std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }

  // Returns whether the try counts.
  bool expect_refusal(const conclave::Result<conclave::Permit>& permit) const {
    if (permit) give_up("a try was admitted beyond the limit");
    if (permit.error().code != conclave::Errc::would_block) give_up(permit.error().message);
    return phase_ == Phase::measuring;
  }

  conclave::Result<conclave::Lock> lock_new_name(conclave::Session& session) const {
    static std::atomic<int> names = 0;
    // Several processes run on one cluster, one after another, and none may reuse a name.
    static const std::string prefix = "-order-" + std::to_string(::getpid()) + "-";
    return conclave::Mutex(session, settings_.name + prefix + std::to_string(++names)).acquire();
  }

  // Returns whether the turn counts.
  template <class Handle>
  bool hold(int self, Handle handle) {
    if (++holders_ > holders_max()) give_up("there are more holders than permits");
    const int count = guarded_count_;
    const bool is_handover = last_holder_.exchange(self) != self;
    const bool counts =
        phase_ == Phase::measuring && (plan_.contenders == 1 || !shared_.empty() || is_handover);
    ++turns_;
    guarded_count_ = count + 1;
    --holders_;
    if (plan_.kind == Kind::write)
      write_last(
          handle.txn().then(conclave::Put{.key = settings_.name + "-data", .value = "value"}));
    if (plan_.kind == Kind::leave) {
      ++open_releases_;
      handle.async_release([this](conclave::Result<void> released) {
        checked(std::move(released));
        --open_releases_;
      });
    } else {
      checked(handle.release());
    }
    return counts;
  }

  template <class Transaction>
  static void write_last(const Transaction& txn) {
    if constexpr (requires { txn.commit_and_release(); }) {
      checked(txn.commit_and_release());
    } else {
      checked(txn.commit());
    }
  }

  const Settings& settings_;
  std::string text_;
  const Plan plan_;
  std::vector<std::shared_ptr<Connection>> shared_;
  std::unique_ptr<OtherRecipes> others_;

  std::atomic<Phase> phase_ = Phase::warming_up;
  std::atomic<bool> has_counted_ = false;
  std::atomic<int> holders_ = 0;
  std::atomic<int> last_holder_ = -1;
  std::atomic<int> attempts_ = 0;
  std::atomic<int> open_releases_ = 0;
  std::atomic<int> turns_ = 0;
  std::atomic<int> guarded_count_ = 0;  // read and written in two steps, so only the lock guards it
};

}  // namespace

int main(int argc, char** argv) {
  const std::vector<std::string> words(argv + 1, argv + argc);
  if (words.size() != 3) {
    std::fputs(kLoadUsage, stderr);
    return 2;
  }
  std::setvbuf(stdout, nullptr, _IOLBF, 0);
  Settings settings{.endpoints = {},
                    .name = words[0],
                    .length = Seconds(number_of(words[1], 0.001)),
                    .warm_up = Seconds(number_of(words[2], 0))};
  // By their number. They stay for later rounds, because a thousand take long to admit.
  std::map<int, IdleHolders> idle_holders;
  for (std::string endpoints, round; std::cin >> endpoints >> round; std::puts("done")) {
    settings.endpoints = split(endpoints, ',');
    if (round.starts_with("tries:")) {
      try_at_once(settings, round);
      continue;
    }
    const Plan plan = plan_of(round);
    if (plan.idle_holders > 0) idle_holders.try_emplace(plan.idle_holders, settings, plan);
    Round(settings, round, plan).run();
  }
}
