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
#include "conclave/xds/envoy.pb.h"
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
    xds::wire::DiscoveryResponse response;
    if (!response.ParseFromArray(message.data(), static_cast<int>(message.size()))) return;
    if (response.resources_size() != 1) return;
    ++responses_;
    ask(response);
  }
  void on_end(const Status&) override { is_ended_ = true; }
  bool is_ended() const { return is_ended_; }

 private:
  void ask(const xds::wire::DiscoveryResponse& seen) {
    xds::wire::DiscoveryRequest request;
    request.set_type_url(std::string(url_of(xds::Type::assignment)));
    request.add_resource_names(service_);
    request.set_version_info(seen.version_info());
    request.set_response_nonce(seen.nonce());
    std::string frame;
    append_frame(frame, request.SerializeAsString());
    connection_.send(stream_, frame);
  }

  Connection& connection_;
  Connection::Stream* stream_;
  std::string service_;
  std::int64_t& responses_;
  bool is_ended_ = false;
};

std::string xds_service(std::int64_t number) {
  return "service-" + std::to_string(number);
}

// Writes `count` instances of a service, at most a transaction's 128.
Result<void> put_instances(Rig& rig, std::int64_t service, std::int64_t count, std::int64_t weight,
                           std::int64_t first = 0) {
  etcdserverpb::TxnRequest txn;
  for (std::int64_t i = first; i < first + count; ++i) {
    auto& put = *txn.add_success()->mutable_request_put();
    put.set_key(registry::instance_key(xds_service(service), std::to_string(i)));
    put.set_value(
        registry::encode({.address = "127.0.0.1:" + std::to_string(1 + i), .weight = weight}, {}));
  }
  const auto answer = rig.call<etcdserverpb::TxnResponse>(kTxnPath, txn);
  return answer ? Result<void>() : answer.error();
}

// A `conclave xds` with its subscribers, each on a connection of its own.
struct XdsStage {
  explicit XdsStage(Rig& measured)
      : rig(measured),
        bridge({std::filesystem::read_symlink("/proc/self/exe").replace_filename("conclave"), "xds",
                "--endpoints", "127.0.0.1:" + std::to_string(rig.server().port()),
                "--command-timeout", "2m", "--listen", "127.0.0.1:" + std::to_string(port)},
               directory.path() + "/log") {}

  Result<void> await_bridge() {
    const auto serves = [this] { return bridge.output().find("serves xDS") != std::string::npos; };
    if (test::wait_until(serves, kXdsLimit)) return {};
    return failure("W29: the bridge does not serve: " + bridge.output());
  }

  Result<void> subscribe(std::int64_t service, std::int64_t& responses) {
    auto connection = Connection::open(rig.loop(), port);
    if (!connection) return connection.error();
    connections.push_back(*std::move(connection));
    subscribers.emplace_back(*connections.back(), xds_service(service), responses);
    return {};
  }

  Rig& rig;
  const test::FreshDirectory directory;
  const std::uint16_t port = test::free_port();
  test::Process bridge;
  std::deque<Subscriber> subscribers;
  std::deque<std::unique_ptr<Connection>> connections;  // closed before their handlers go
};

// A tenth of the subscribers follow the service that changes.
Result<Row> measure_xds(Rig& rig, std::int64_t services) {
  std::int64_t of_changed = 0;
  std::int64_t of_others = 0;
  XdsStage stage(rig);
  if (Result<void> serves = stage.await_bridge(); !serves) return serves.error();
  const std::int64_t count = rig.parameter("w29-subscribers");
  const std::int64_t concerned = std::max<std::int64_t>(count / 10, 1);
  for (std::int64_t i = 0; i < count; ++i) {
    const Result<void> subscribed = i < concerned
                                        ? stage.subscribe(0, of_changed)
                                        : stage.subscribe(1 + i % (services - 1), of_others);
    if (!subscribed) return subscribed.error();
  }
  if (!rig.loop().run([&] { return of_changed + of_others == count; }, kXdsLimit)) {
    return failure("W29: not every subscriber gets its first assignment");
  }
  LatencyHistogram latencies;
  const std::int64_t changes = rig.parameter("w29-changes");
  const double cpu_before = process_cpu_seconds(stage.bridge.pid());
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
  const double cpu_us = (process_cpu_seconds(stage.bridge.pid()) - cpu_before) * 1e6;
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

// All streams follow one large service, and connect at once, as after a restart of the bridge.
Result<Row> measure_xds_crowd(Rig& rig, std::int64_t service) {
  const std::int64_t instances = rig.parameter("w29-large-instances");
  for (std::int64_t first = 0; first < instances; first += kXdsInstancesOfService) {
    const std::int64_t count = std::min(kXdsInstancesOfService, instances - first);
    if (Result<void> put = put_instances(rig, service, count, 100, first); !put) return put.error();
  }
  std::int64_t responses = 0;
  XdsStage stage(rig);
  if (Result<void> serves = stage.await_bridge(); !serves) return serves.error();
  const std::int64_t streams = rig.parameter("w29-large-streams");
  for (std::int64_t i = 0; i < streams; ++i) {
    if (Result<void> made = stage.subscribe(service, responses); !made) return made.error();
  }
  const auto ended = [&stage] {
    return std::ranges::count_if(stage.subscribers, &Subscriber::is_ended);
  };
  if (!rig.loop().run([&] { return responses == streams; }, kXdsLimit)) {
    return failure("W29: not every stream gets the large service: " + stage.bridge.output());
  }
  const TimePoint made = Clock::now();
  if (Result<void> put = put_instances(rig, service, 1, 100, instances); !put) return put.error();
  if (!rig.loop().run([&] { return responses == 2 * streams; }, kXdsLimit) && ended() == 0) {
    return failure("W29: a change of the large service does not reach every stream");
  }
  const std::chrono::duration<double, std::milli> took = Clock::now() - made;
  return Row{"W29/large",
             std::to_string(streams) + " streams on one service of " + std::to_string(instances) +
                 " instances",
             {{"to the last stream", "ms", took.count(), Better::lower},
              {"ended streams", "", static_cast<double>(ended()), Better::lower}}};
}

}  // namespace

Result<std::vector<Row>> run_xds_bridge(Rig& rig) {
  if (Result<void> connected = rig.connect(1); !connected) return connected.error();
  std::vector<Row> rows;
  rows.reserve(3);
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
  Result<Row> crowd = measure_xds_crowd(rig, filled);
  if (!crowd) return crowd.error();
  rows.push_back(*std::move(crowd));
  return rows;
}

}  // namespace conclave::bench
