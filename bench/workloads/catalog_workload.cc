// W28: blocking queries on `conclave catalog`, with few and with very many other services.
#include <algorithm>
#include <deque>
#include <string>
#include <vector>

#include "conclave/bench/workload.h"
#include "conclave/registry/entries.h"

#include "tests/support/http_connection.h"

namespace conclave::bench {
namespace {

constexpr std::int64_t kCatalogInstancesOfService = 100;
constexpr std::int64_t kFewServices = 10;
constexpr std::chrono::minutes kCatalogLimit(2);

struct CatalogCosts {
  LatencyHistogram latencies;
  double bridge_us = 0;  // for each change
};

class CatalogRun {
 public:
  explicit CatalogRun(Rig& rig)
      : rig_(rig),
        bridge_({std::string(CONCLAVE_BIN_DIR) + "/conclave", "catalog", "--endpoints",
                 "127.0.0.1:" + std::to_string(rig.server().port()), "--listen",
                 "127.0.0.1:" + std::to_string(port_)},
                folder_.path() / "log") {}

  // Adds services until there are `count`, and waits until the bridge shows them.
  Result<void> fill(std::int64_t count) {
    for (; services_ < count; ++services_) {
      etcdserverpb::TxnRequest txn;
      for (std::int64_t i = 0; i < kCatalogInstancesOfService; ++i) {
        *txn.add_success()->mutable_request_put() = announcement(services_, i);
      }
      if (auto put = rig_.call<etcdserverpb::TxnResponse>(kTxnPath, txn); !put) return put.error();
    }
    // Not by /metrics, which is ahead of the answers: a query would wait with an old index.
    const auto is_shown = [&] {
      return is_interrupted() ||
             test::http_get(port_, path_of(count - 1) + "0").body.starts_with("[{");
    };
    if (test::wait_until(is_shown, kCatalogLimit)) return {};
    return failure("W28: the bridge does not show all services\n" + bridge_.output());
  }

  // Changes service 0 again and again. The other subscribers are spread over the other services.
  Result<CatalogCosts> measure() {
    const std::int64_t subscribers = rig_.parameter("w28-subscribers");
    const std::int64_t concerned = std::max<std::int64_t>(subscribers / 10, 1);
    std::deque<test::HttpConnection> all;
    for (std::int64_t i = 0; i < subscribers; ++i) {
      std::string path = path_of(i < concerned ? 0 : 1 + i % (services_ - 1));
      test::HttpConnection& one = all.emplace_back(port_);
      path += one.get(path + "0").header("X-Consul-Index");
      one.ask(path);
    }
    if (auto all_wait = await("conclave_http_waiting_requests", subscribers); !all_wait) {
      return all_wait.error();
    }
    CatalogCosts costs;
    const std::int64_t changes = rig_.parameter("w28-changes");
    const double cpu_before = process_cpu_seconds(bridge_.pid());
    for (std::int64_t change = 0; change < changes && !is_interrupted(); ++change) {
      const std::string version = "\"version\":\"" + std::to_string(++version_) + "\"";
      const TimePoint began = Clock::now();
      const auto put = rig_.call<etcdserverpb::PutResponse>(kPutPath, announcement(0, 0));
      if (!put) return put.error();
      std::string index;
      for (std::int64_t i = 0; i < concerned; ++i) {
        const test::HttpAnswer answer = all[static_cast<std::size_t>(i)].read();
        if (answer.body.find(version) == std::string::npos) {
          return failure("W28: an answer lacks the change");
        }
        index = answer.header("X-Consul-Index");
      }
      costs.latencies.record_ns((Clock::now() - began).count());
      for (std::int64_t i = 0; i < concerned; ++i) {
        all[static_cast<std::size_t>(i)].ask(path_of(0) + index);
      }
      rig_.loop().run([] { return false; }, std::chrono::milliseconds(20));
    }
    costs.bridge_us =
        (process_cpu_seconds(bridge_.pid()) - cpu_before) * 1e6 / static_cast<double>(changes);
    if (std::ranges::any_of(all, [](const auto& one) { return one.has_news(); })) {
      return failure("W28: a subscriber was answered without a change of its service");
    }
    const auto is_told = [this] {
      watchers_ = watchers_of_store();
      return watchers_ >= 1;
    };
    if (!test::wait_until(is_told)) return failure("W28: the server does not tell its watchers");
    return costs;
  }

  double watchers() const { return watchers_; }
  double resident_mib() const { return memory_of(bridge_.pid()).resident_mib; }

 private:
  static std::string path_of(std::int64_t service) {
    return "/v1/health/service/service-" + std::to_string(service) + "?passing&wait=10m&index=";
  }

  etcdserverpb::PutRequest announcement(std::int64_t service, std::int64_t number) const {
    const Instance instance{.service = "service-" + std::to_string(service),
                            .id = "instance-" + std::to_string(number),
                            .address = "10.0.0." + std::to_string(1 + number) + ":8080",
                            .version = std::to_string(version_),
                            .tags = {"http", "public"}};
    etcdserverpb::PutRequest put;
    put.set_key(registry::instance_key(instance.service, instance.id));
    put.set_value(registry::encode(instance, {}));
    return put;
  }

  Result<void> await(const std::string& metric, std::int64_t value) const {
    const auto is_reached = [&] {
      return is_interrupted() || test::metric_at(port_, metric) == static_cast<double>(value);
    };
    if (test::wait_until(is_reached, kCatalogLimit)) return {};
    return failure("W28: " + metric + " is not " + std::to_string(value) + "\n" + bridge_.output());
  }

  double watchers_of_store() const {
    return test::metric_at(rig_.server().port(), "etcd_debugging_mvcc_watcher_total");
  }

  Rig& rig_;
  const test::TempDir folder_;
  const std::uint16_t port_ = test::free_port();
  test::Process bridge_;
  std::int64_t services_ = 0;
  std::int64_t version_ = 0;
  double watchers_ = 0;
};

}  // namespace

Result<std::vector<Row>> run_catalog(Rig& rig) {
  if (::access(CONCLAVE_BIN_DIR "/conclave", X_OK) != 0) {
    return failure("W28 needs " CONCLAVE_BIN_DIR "/conclave");
  }
  const std::int64_t services = std::max(rig.parameter("w28-services"), kFewServices);
  CatalogRun run(rig);
  if (Result<void> filled = run.fill(kFewServices); !filled) return filled.error();
  const Result<CatalogCosts> few = run.measure();
  if (!few) return few.error();
  if (Result<void> filled = run.fill(services); !filled) return filled.error();
  const Result<CatalogCosts> many = run.measure();
  if (!many) return many.error();
  return std::vector<Row>{
      {"W28",
       std::to_string(services * kCatalogInstancesOfService) + " instances, " +
           std::to_string(rig.parameter("w28-subscribers")) + " blocking queries",
       {{kMedian, "µs", many->latencies.percentile_us(0.5), Better::lower},
        {kTail, "µs", many->latencies.percentile_us(0.99), Better::lower},
        {"bridge CPU", "µs/change", many->bridge_us, Better::lower},
        {"cost growth", "times", many->bridge_us / std::max(few->bridge_us, 1.0), Better::lower},
        {"watches", "", run.watchers(), Better::lower},
        {"bridge resident", "MiB", run.resident_mib(), Better::lower}}}};
}

}  // namespace conclave::bench
