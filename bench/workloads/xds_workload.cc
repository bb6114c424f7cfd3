// W29: from a change of an instance to the last subscriber of its service on `conclave xds`.
#include <algorithm>
#include <deque>
#include <filesystem>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "conclave/bench/workload.h"
#include "conclave/registry/entries.h"
#include "conclave/xds/messages.h"

#include "tests/support/http_connection.h"

namespace conclave::bench {
namespace {

constexpr std::chrono::minutes kXdsLimit(2);
constexpr std::int64_t kXdsInstancesOfService = 100;

// Follows the assignment of one service, and acknowledges each response.
class Subscriber final : public StreamHandler {
 public:
  Subscriber(Connection& connection, std::string service, std::int64_t& responses)
      : connection_(connection),
        stream_(connection.stream(xds::kAdsPath, *this)),
        service_(std::move(service)),
        responses_(responses) {
    ask({});
  }

  void on_message(std::string_view message) override {
    const auto head = xds::decode_head(message);
    if (!head || head->resources != 1) return;
    ++responses_;
    ask(*head);
  }
  void on_end(const Status&) override {}

 private:
  void ask(const xds::ResponseHead& seen) {
    std::string frame;
    append_frame(frame, xds::encode({.type_url = std::string(url_of(xds::Type::assignment)),
                                     .names = {service_},
                                     .version = seen.version,
                                     .nonce = seen.nonce}));
    connection_.send(stream_, frame);
  }

  Connection& connection_;
  Connection::Stream* stream_;
  std::string service_;
  std::int64_t& responses_;
};

std::string xds_service(std::int64_t number) {
  return "service-" + std::to_string(number);
}

// Writes the first `count` instances of a service.
Result<void> put_instances(Rig& rig, std::int64_t service, std::int64_t count,
                           std::int64_t weight) {
  etcdserverpb::TxnRequest txn;
  for (std::int64_t i = 0; i < count; ++i) {
    auto& put = *txn.add_success()->mutable_request_put();
    put.set_key(registry::instance_key(xds_service(service), std::to_string(i)));
    put.set_value(
        registry::encode({.address = "127.0.0.1:" + std::to_string(1 + i), .weight = weight}, {}));
  }
  const auto answer = rig.call<etcdserverpb::TxnResponse>(kTxnPath, txn);
  return answer ? Result<void>() : answer.error();
}

// A tenth of the subscribers follow the service that changes.
Result<Row> measure_xds(Rig& rig, std::int64_t services) {
  const test::FreshDirectory directory;
  const std::uint16_t port = test::free_port();
  test::Process bridge(
      {std::filesystem::read_symlink("/proc/self/exe").replace_filename("conclave"), "xds",
       "--endpoints", "127.0.0.1:" + std::to_string(rig.server().port()), "--command-timeout", "2m",
       "--listen", "127.0.0.1:" + std::to_string(port)},
      directory.path() + "/log");
  if (!test::wait_until([&] { return bridge.output().find("serves xDS") != std::string::npos; },
                        kXdsLimit)) {
    return failure("W29: the bridge does not serve: " + bridge.output());
  }
  const std::int64_t count = rig.parameter("w29-subscribers");
  const std::int64_t concerned = std::max<std::int64_t>(count / 10, 1);
  std::int64_t of_changed = 0;
  std::int64_t of_others = 0;
  std::deque<Subscriber> subscribers;
  std::deque<std::unique_ptr<Connection>> connections;  // closed before their handlers go
  for (std::int64_t i = 0; i < count; ++i) {
    auto connection = Connection::open(rig.loop(), port);
    if (!connection) return connection.error();
    connections.push_back(*std::move(connection));
    subscribers.emplace_back(*connections.back(),
                             xds_service(i < concerned ? 0 : 1 + i % (services - 1)),
                             i < concerned ? of_changed : of_others);
  }
  if (!rig.loop().run([&] { return of_changed + of_others == count; }, kXdsLimit)) {
    return failure("W29: not every subscriber gets its first assignment");
  }
  LatencyHistogram latencies;
  const std::int64_t changes = rig.parameter("w29-changes");
  const double cpu_before = process_cpu_seconds(bridge.pid());
  for (std::int64_t i = 1; i <= changes; ++i) {
    const TimePoint made = Clock::now();
    if (Result<void> put = put_instances(rig, 0, 1, 1 + i % 2); !put) return put.error();
    if (!rig.loop().run([&] { return of_changed == (i + 1) * concerned; }, kXdsLimit)) {
      return failure("W29: a change does not reach each of its subscribers once");
    }
    latencies.record_ns((Clock::now() - made).count());
  }
  if (of_others != count - concerned) return failure("W29: other subscribers get responses");
  if (Result<void> put = put_instances(rig, 0, 1, 100); !put) return put.error();
  const double cpu_us = (process_cpu_seconds(bridge.pid()) - cpu_before) * 1e6;
  double watches = 0;
  const auto is_told = [&] {
    watches = test::metric_at(rig.server().port(), "etcd_debugging_mvcc_watcher_total");
    return watches >= 1;
  };
  if (!test::wait_until(is_told)) return failure("W29: the server does not tell its watchers");
  return Row{"W29/" + std::to_string(services),
             std::to_string(services) + " services, " + std::to_string(count) + " subscribers",
             {{kMedian, "µs", latencies.percentile_us(0.5), Better::lower},
              {kTail, "µs", latencies.percentile_us(0.99), Better::lower},
              {"watches", "", watches, Better::lower},
              {"bridge CPU", "µs/change", cpu_us / static_cast<double>(changes), Better::lower}}};
}

}  // namespace

Result<std::vector<Row>> run_xds_bridge(Rig& rig) {
  if (Result<void> connected = rig.connect(1); !connected) return connected.error();
  std::vector<Row> rows;
  rows.reserve(2);
  std::int64_t filled = 0;
  for (const std::int64_t services :
       {std::int64_t{10}, std::max<std::int64_t>(rig.parameter("w29-services"), 11)}) {
    for (; filled < services; ++filled) {
      const Result<void> put = put_instances(rig, filled, kXdsInstancesOfService, 100);
      if (!put) return put.error();
    }
    Result<Row> row = measure_xds(rig, services);
    if (!row) return row.error();
    rows.push_back(*std::move(row));
  }
  const double growth =
      rows.back().metrics.back().value / std::max(rows.front().metrics.back().value, 1.0);
  rows.back().metrics.push_back({"times the CPU", "x", growth, Better::lower});
  return rows;
}

}  // namespace conclave::bench
