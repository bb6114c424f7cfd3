// W25: what one client's costly requests do to the server, and to another client.
#include <algorithm>
#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "conclave/bench/leadership.h"
#include "conclave/bench/load/sources.h"
#include "conclave/bench/workload.h"
#include "conclave/bench/workloads/costly_client.h"

namespace conclave::bench {
namespace {

constexpr std::chrono::seconds kCatchUpLimit(300);
constexpr std::chrono::milliseconds kBystanderPause(5);
constexpr double kMemorySamplesPerSecond = 100;
// A server that has grown by this much is killed, before the machine runs out of memory.
constexpr double kGrowthMaxMib = 3072;

double ms_since(TimePoint time) {
  return std::chrono::duration<double, std::milli>(Clock::now() - time).count();
}

// An ordinary client: makes one small call again and again, and keeps its longest wait.
class Bystander : private StreamHandler {
 public:
  Bystander(Rig& rig, std::size_t connection, std::string_view path, std::string request)
      : rig_(rig), connection_(connection), path_(path), request_(std::move(request)) {
    call();
  }
  ~Bystander() override { rig_.loop().cancel(next_call_); }
  Bystander(const Bystander&) = delete;
  Bystander& operator=(const Bystander&) = delete;

  // A call that fails is repeated, and its wait goes on.
  double worst_ms() const { return std::max(worst_ms_, is_waiting_ ? ms_since(began_) : 0); }

 private:
  void call() {
    if (!std::exchange(is_waiting_, true)) began_ = Clock::now();
    rig_.connection(connection_).unary(path_, request_, *this);
  }
  void on_message(std::string_view) override {}
  void on_end(const Status& status) override {
    worst_ms_ = worst_ms();
    is_waiting_ = status.code != 0;
    next_call_ = rig_.loop().at(Clock::now() + kBystanderPause, [this] { call(); });
  }

  Rig& rig_;
  const std::size_t connection_;
  const std::string_view path_;
  const std::string request_;
  bool is_waiting_ = false;
  TimePoint began_;
  double worst_ms_ = 0;
  EventLoop::TimerId next_call_;
};

Result<void> fill_store(Rig& rig) {
  const std::int64_t half = rig.parameter("w25-keys") / 2;
  Result<void> done = grant_leases(rig, kSharedLease, 1, 86'400);
  if (done) done = load(rig, kPlainPrefix, half);
  if (done) done = load(rig, kLeasedPrefix, half, kSharedLease, /*lease_step=*/0);
  if (!done) return done;
  PutSource large(kLargePrefix, kLargeValues, rig.parameter("w25-large-value-bytes"),
                  Order::ascending);
  const Result<FloodOutcome> put = run_flood(rig, large, {.operations = kLargeValues});
  return put ? Result<void>() : put.error();
}

// New processes, so that no request uses memory that the one before has left.
Result<Leader> restart_and_find_leader(Rig& rig) {
  rig.disconnect();
  rig.servers().restart_with({});
  if (Result<void> serving = rig.wait_until_serving(kCatchUpLimit); !serving) {
    return serving.error();
  }
  Result<Leader> leader = wait_for_leader(rig, kCatchUpLimit);
  if (!leader) return leader;
  rig.aim_at(leader->member);
  if (Result<void> connected = rig.connect(2); !connected) return connected.error();
  return leader;
}

struct Effects {
  double growth_mib = 0;
  double read_ms = 0;
  double put_ms = 0;
  double answered_ms = 0;
  int refusals = 0;
  bool is_over = false;  // the server was not stopped, and has answered all that it was to
};

Result<Effects> observe(Rig& rig, const CostlyRequest& request) {
  etcdserverpb::RangeRequest range;
  range.set_key(key_of(kPlainPrefix, 0));
  range.set_serializable(true);
  etcdserverpb::PutRequest put;
  put.set_key("other");
  const Bystander reader(rig, 0, kRangePath, framed(range));
  const Bystander writer(rig, 1, kPutPath, framed(put));
  const HangUp closes_before_bystanders(rig);

  Effects effects;
  const double before_mib = memory_of(rig.server().pid()).anonymous_mib;
  const Pacer sampler(rig.loop(), kMemorySamplesPerSecond, [&](TimePoint) {
    const double now_mib = memory_of(rig.server().pid()).anonymous_mib;
    effects.growth_mib = std::max(effects.growth_mib, now_mib - before_mib);
  });
  const auto is_too_large = [&] { return effects.growth_mib > kGrowthMaxMib; };

  const TimePoint began = Clock::now();
  const CostlyClient client(rig.server().port(), request);
  rig.loop().run([&] { return client.is_done() || is_too_large(); },
                 std::chrono::seconds(rig.parameter("w25-limit-seconds")));
  effects.answered_ms = ms_since(began);
  // Work goes on after the answer: the store is written, and what nobody reads piles up.
  rig.loop().run(is_too_large, std::chrono::milliseconds(rig.parameter("w25-afterwards-ms")));
  if (client.has_failed_to_connect()) return failure("W25: the costly client cannot connect");
  effects.read_ms = reader.worst_ms();
  effects.put_ms = writer.worst_ms();
  effects.refusals = client.refusals();
  effects.is_over = client.is_done() && !is_too_large();
  if (is_too_large()) rig.server().begin_kill();
  return effects;
}

Result<Row> run_costly_request(Rig& rig, const CostlyRequest& request) {
  const Result<Leader> before = restart_and_find_leader(rig);
  if (!before) return before.error();
  const Result<Effects> effects = observe(rig, request);
  if (!effects) return effects.error();
  Row row{std::string("W25/") + request.name, request.title, {}};
  row.metrics = {{"growth", "MiB", effects->growth_mib, Better::lower},
                 {"worst read", "ms", effects->read_ms, Better::lower},
                 {"worst put", "ms", effects->put_ms, Better::lower}};
  if (request.manner == CostlyRequest::Manner::read) {
    const auto refusals = static_cast<double>(effects->refusals);
    row.metrics.push_back({"answered", "ms", effects->answered_ms, Better::lower, true});
    row.metrics.push_back({"refused", "calls", refusals, Better::lower, true});
  }
  if (!effects->is_over) return row;

  const Result<Leader> after = wait_for_leader(rig, kCatchUpLimit);
  if (!after) return after.error();
  const auto elections = static_cast<double>(after->term - before->term);
  row.metrics.push_back({"elections", "terms", elections, Better::lower});
  if (request.empties == '\0' || effects->refusals > 0) return row;
  const Result<std::int64_t> left = rig.count(std::string(1, request.empties));
  if (!left) return left.error();
  if (*left != 0) return failure(row.id + ": " + std::to_string(*left) + " keys are left");
  return row;
}

}  // namespace

Result<std::vector<Row>> run_costly_requests(Rig& rig) {
  if (Result<void> filled = fill_store(rig); !filled) return filled.error();
  std::vector<Row> rows;
  for (const CostlyRequest& request : costly_requests()) {
    Result<Row> row = run_costly_request(rig, request);
    if (!row) return row.error();
    rows.push_back(std::move(*row));
  }
  return rows;
}

}  // namespace conclave::bench
