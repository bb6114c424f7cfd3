// Takes locks and permits through the library, as a user's program does. Each contender is a
// thread. go/ and curator/ have twins with the same arguments and
// output.
#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <latch>
#include <memory>
#include <sstream>
#include <string>
#include <thread>
#include <vector>

#include "conclave/client/client.h"
#include "conclave/election/election.h"
#include "conclave/lock/mutex.h"
#include "conclave/registry/registry.h"
#include "conclave/semaphore/semaphore.h"

namespace {

using Clock = std::chrono::steady_clock;
using Seconds = std::chrono::duration<double>;

constexpr char kLoadUsage[] = R"(usage: lock-load ENDPOINTS NAME SECONDS WARM_UP_SECONDS ROUND...

  lock:N         N contenders take the lock NAME and release it at once
  semaphore:N:P  the same with a semaphore of P permits
  names:N        N threads share one client and session, and each turn locks a new name
  busy:N         the same, while the process also leads an election and is registered
  permits:N:P    N threads share one client and session, and a semaphore of P permits
  tries:N        N threads of one session try once, at the same time, with room for all
  age:N          one contender takes the lock N times; nothing is measured

Contenders are spread over the ENDPOINTS (a,b,c). A round prints `begin` after its warm-up, `end`,
and its figures. Of several clients, only turns that follow another's turn are counted.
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
  explicit Connection(const std::string& endpoint)
      : client(checked(conclave::Client::connect({.endpoints = {endpoint}}))),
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

class Round {
 public:
  Round(const Settings& settings, std::string text) : settings_(settings), text_(std::move(text)) {
    const std::vector<std::string> parts = split(text_, ':');
    is_semaphore_ = parts.size() == 3 && (parts[0] == "semaphore" || parts[0] == "permits");
    has_new_names_ = parts.size() == 2 && (parts[0] == "names" || parts[0] == "busy");
    if (!is_semaphore_ && !has_new_names_ &&
        (parts.size() != 2 || (parts[0] != "lock" && parts[0] != "age"))) {
      give_up("'" + text_ + "' is no round");
    }
    (parts[0] == "age" ? turns_max_ : contenders_) = static_cast<int>(number_of(parts[1], 1));
    if (is_semaphore_) permits_ = static_cast<int>(number_of(parts[2], 1));
    if (has_new_names_) permits_ = contenders_;
    if (has_new_names_ || parts[0] == "permits") {
      shared_ = std::make_shared<Connection>(settings.endpoints.front());
    }
    if (parts[0] == "busy") others_ = std::make_unique<OtherRecipes>(*shared_, settings.name);
  }

  void run() {
    std::latch connected(contenders_);
    std::vector<std::vector<double>> latencies_us(contenders_);
    std::vector<std::jthread> threads;
    threads.reserve(contenders_);
    for (int i = 0; i < contenders_; ++i) {
      threads.emplace_back([&, i] { contend(i, connected, latencies_us[i]); });
    }
    connected.wait();
    if (turns_max_ > 0) return;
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
    if (permits_ == 1 && guarded_count_ != turns_) give_up("the shared counter has lost a count");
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

  void contend(int self, std::latch& connected, std::vector<double>& latencies_us) {
    const std::string& endpoint = settings_.endpoints[self % settings_.endpoints.size()];
    const auto connection = shared_ ? shared_ : std::make_shared<Connection>(endpoint);
    conclave::Session& session = connection->session;
    conclave::Mutex mutex(session, settings_.name);
    conclave::Semaphore semaphore(session, settings_.name + "-" + std::to_string(permits_),
                                  {.limit = conclave::SemaphoreLimit{.total = {permits_}}});
    connected.arrive_and_wait();
    while (phase_ != Phase::over && (turns_max_ == 0 || turns_ < turns_max_)) {
      const Clock::time_point began = Clock::now();
      const bool counts =
          is_semaphore_
              ? hold(self, checked(semaphore.acquire()))
              : hold(self, checked(has_new_names_ ? lock_new_name(session) : mutex.acquire()));
      if (counts) latencies_us.push_back(1e6 * Seconds(Clock::now() - began).count());
    }
  }

  conclave::Result<conclave::Lock> lock_new_name(conclave::Session& session) const {
    static std::atomic<int> names = 0;
    return conclave::Mutex(session, settings_.name + "-order-" + std::to_string(++names)).acquire();
  }

  // Returns whether the turn counts.
  template <class Handle>
  bool hold(int self, Handle handle) {
    if (++holders_ > permits_) give_up("there are more holders than permits");
    const int count = guarded_count_;
    const bool is_handover = last_holder_.exchange(self) != self;
    const bool counts = phase_ == Phase::measuring && (contenders_ == 1 || shared_ || is_handover);
    if (counts) has_counted_ = true;
    ++turns_;
    guarded_count_ = count + 1;
    --holders_;
    checked(handle.release());
    return counts;
  }

  const Settings& settings_;
  std::string text_;
  bool is_semaphore_ = false;
  bool has_new_names_ = false;
  std::shared_ptr<Connection> shared_;  // null: each contender has its own
  std::unique_ptr<OtherRecipes> others_;
  int contenders_ = 1;
  int permits_ = 1;
  int turns_max_ = 0;  // 0: the time ends the round

  std::atomic<Phase> phase_ = Phase::warming_up;
  std::atomic<bool> has_counted_ = false;
  std::atomic<int> holders_ = 0;
  std::atomic<int> last_holder_ = -1;
  std::atomic<int> turns_ = 0;
  std::atomic<int> guarded_count_ = 0;  // read and written in two steps, so only the lock guards it
};

}  // namespace

int main(int argc, char** argv) {
  const std::vector<std::string> words(argv + 1, argv + argc);
  if (words.size() < 5 || words[0].empty()) {
    std::fputs(kLoadUsage, stderr);
    return 2;
  }
  std::setvbuf(stdout, nullptr, _IOLBF, 0);
  const Settings settings{.endpoints = split(words[0], ','),
                          .name = words[1],
                          .length = Seconds(number_of(words[2], 0.001)),
                          .warm_up = Seconds(number_of(words[3], 0))};
  for (std::size_t i = 4; i < words.size(); ++i) {
    if (words[i].starts_with("tries:")) {
      try_at_once(settings, words[i]);
    } else {
      Round(settings, words[i]).run();
    }
  }
}
