// W16, and two rows of W30: permits or a lock that go from one process to the next.
#include <algorithm>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "conclave/bench/load/recipe_client.h"
#include "conclave/bench/workload.h"
#include "conclave/bench/workloads/large_sizes.h"
#include "conclave/semaphore/permit_machine.h"
#include "conclave/session/turn/turn.h"

namespace conclave::bench {
namespace {

constexpr std::chrono::minutes kQueueLimit(5);
constexpr std::chrono::minutes kContenderTtl(1);
constexpr char kName[] = "bench";

// Processes that take a permit, give it back at once, and queue again.
class Contenders {
 public:
  Contenders(Rig& rig, std::int64_t permits) : rig_(rig), permits_(permits) {}

  Result<void> start(std::int64_t processes) {
    for (std::int64_t i = 0; i < processes; ++i) {
      auto client = RecipeClient::connect(rig_.loop(), rig_.server().port(), ++seed_, requests_);
      if (!client) return client.error();
      processes_.push_back(std::make_unique<Process>(*this, *std::move(client), ++seed_));
    }
    to_open_ = processes;
    for (const auto& process : processes_) process->open();
    return run_until("opening sessions", [this] { return to_open_ == 0; });
  }

  Result<void> hand_over(std::int64_t count) {
    const std::int64_t end = granted_ + count;
    return run_until("handing over", [this, end] { return granted_ >= end; });
  }

  Result<void> stop() {
    stopping_ = true;
    for (const auto& process : processes_) process->cancel();
    Result<void> done = run_until("leaving the queue", [this] {
      return std::ranges::none_of(processes_, [](const auto& one) { return one->is_busy(); });
    });
    if (!done) return done;
    to_close_ = static_cast<std::int64_t>(processes_.size());
    for (const auto& process : processes_) process->close();
    return run_until("closing sessions", [this] { return to_close_ == 0; });
  }

  const RequestCount& requests() const { return requests_; }

 private:
  class Process {
   public:
    Process(Contenders& all, std::unique_ptr<RecipeClient> client, std::uint64_t seed)
        : all_(all),
          client_(std::move(client)),
          session_(std::make_shared<session::SessionCore>(
              client_->store(),
              session::SessionConfig{.ttl = kContenderTtl,
                                     .margin = session::default_margin(kContenderTtl),
                                     .open_timeout = kQueueLimit,
                                     .close_timeout = kQueueLimit},
              seed)) {}

    void open() {
      session_->open([this](const Result<void>& opened) {
        if (!opened) return all_.fail(opened.error());
        --all_.to_open_;
        ask();
      });
    }
    void cancel() {
      if (permit_) permit_->cancel();
    }
    bool is_busy() const { return permit_ != nullptr; }
    void close() {
      session_->close({Errc::session_lost, "the workload is over"},
                      [this](const Result<void>& closed) {
                        if (!closed) return all_.fail(closed.error());
                        --all_.to_close_;
                      });
    }

   private:
    void ask() {
      permit_.reset();
      if (all_.stopping_ || all_.is_failed()) return;
      if (all_.permits_ == kLockInstead) {
        permit_ = session::make_turn(session_, {.name = kName, .value = ""});
      } else {
        semaphore::PermitConfig config;
        config.demand.name = kName;
        config.demand.limit = SemaphoreLimit{.total = {all_.permits_}};
        permit_ = semaphore::make_permit(session_, std::move(config));
      }
      permit_->start([this](const Result<void>& granted) { on_result(granted); }, nullptr);
    }
    void on_result(const Result<void>& granted) {
      if (!granted && !(all_.stopping_ && granted.error().code == Errc::cancelled)) {
        return all_.fail(granted.error());
      }
      if (!granted) return permit_.reset();
      ++all_.granted_;
      permit_->release(client_->store().executor().now() + kQueueLimit,
                       [this](const Result<void>& released) {
                         if (!released) return all_.fail(released.error());
                         ask();
                       });
    }

    Contenders& all_;
    std::unique_ptr<RecipeClient> client_;
    std::shared_ptr<session::SessionCore> session_;
    std::shared_ptr<session::Claim> permit_;
  };

  bool is_failed() const { return !error_.empty(); }
  void fail(const Error& error) {
    if (error_.empty()) error_ = error.message;
  }
  Result<void> run_until(const std::string& what, const std::function<bool()>& done) {
    const bool ended = rig_.loop().run([&] { return done() || is_failed(); }, kQueueLimit);
    if (is_failed()) return failure(what + ": " + error_);
    if (!ended) return failure(what + " takes longer than 5 minutes");
    return {};
  }

  Rig& rig_;
  const std::int64_t permits_;
  RequestCount requests_;
  std::vector<std::unique_ptr<Process>> processes_;
  std::uint64_t seed_ = 0;
  std::int64_t to_open_ = 0;
  std::int64_t to_close_ = 0;
  std::int64_t granted_ = 0;
  bool stopping_ = false;
  std::string error_;
};

}  // namespace

Result<Row> hand_over(Rig& rig, std::string id, std::int64_t permits, std::int64_t waiters,
                      std::int64_t handovers) {
  const bool is_lock = permits == kLockInstead;
  const std::int64_t processes = std::max<std::int64_t>(permits, 1) + waiters;
  Contenders contenders(rig, permits);
  Result<void> done = contenders.start(processes);
  // Until everybody has queued once.
  if (done) done = contenders.hand_over(processes);
  if (!done) return done.error();
  const RequestCount before = contenders.requests();
  const UsageMeter meter(rig.servers().pids());
  done = contenders.hand_over(handovers);
  const Usage usage = meter.stop();
  if (!done) return done.error();
  const RequestCount after = contenders.requests();
  const semaphore::Keys keys(kName);
  const Result<std::int64_t> holders = rig.count(keys.holders);
  if (!holders) return holders.error();
  if (*holders > permits) return failure(std::to_string(*holders) + " hold a permit");
  done = contenders.stop();
  if (!done) return done.error();
  const Result<std::int64_t> left = rig.count(is_lock ? kName : keys.root);
  if (!left) return left.error();
  if (*left != (is_lock ? 0 : 1)) return failure("keys are left beside the limit");

  const auto count = static_cast<double>(handovers);
  const auto per_handover = [count](std::int64_t requests) {
    return static_cast<double>(requests) / count;
  };
  Row row{std::move(id),
          (is_lock ? "a lock, " : std::to_string(permits) + " permits, ") +
              std::to_string(waiters) + " waiting",
          {}};
  row.metrics = {
      {kRate, "handovers/s", count / usage.seconds, Better::higher},
      {"calls", "/handover", per_handover(after.calls - before.calls), Better::lower},
      {"watch requests", "/handover", per_handover(after.watches - before.watches), Better::lower}};
  add_usage(row, usage, count, "handover");
  return row;
}

Result<std::vector<Row>> run_semaphore(Rig& rig) {
  std::vector<Row> rows;
  // With the 10 holders, 190 waiters make 200 processes.
  for (const std::int64_t waiters : {10, 100, 190, 1'000}) {
    if (waiters > rig.parameter("w16-waiters-max")) break;
    Result<Row> row = hand_over(rig, "W16/" + std::to_string(waiters), rig.parameter("w16-permits"),
                                waiters, rig.parameter("w16-handovers"));
    if (!row) return row.error();
    rows.push_back(*std::move(row));
  }
  return rows;
}

}  // namespace conclave::bench
