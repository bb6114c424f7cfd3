// W30: render, dns and mirror as real processes, on a very large registry.
#include <algorithm>
#include <array>
#include <filesystem>
#include <functional>
#include <thread>
#include <utility>

#include <poll.h>

#include "conclave/base/os/file.h"
#include "conclave/base/os/unique_fd.h"
#include "conclave/bench/workloads/large_sizes.h"
#include "conclave/registry/entries.h"

namespace conclave::bench {
namespace {

constexpr std::int64_t kInstancesInService = 100;
constexpr std::chrono::minutes kBridgeLimit(5);

// Puts one instance into each of the services.
Result<void> put_instances(Rig& rig, const std::vector<std::string>& services,
                           std::int64_t number) {
  etcdserverpb::TxnRequest txn;
  for (const std::string& service : services) {
    etcdserverpb::PutRequest& put = *txn.add_success()->mutable_request_put();
    put.set_key(registry::instance_key(service, "instance-" + std::to_string(number)));
    put.set_value("address=10.0.0.1:" + std::to_string(1 + number) + "\nstatus=up\n");
    if (txn.success_size() < 100 && &service != &services.back()) continue;
    const auto done = rig.call<etcdserverpb::TxnResponse>(kTxnPath, std::exchange(txn, {}));
    if (!done) return done.error();
  }
  return {};
}

bool dns_has(std::uint16_t port, const std::string& service) {
  using namespace std::string_literals;
  // A header that announces one question, the name, and the type A.
  const std::string query = "\0\1\0\0\0\1\0\0\0\0\0\0"s + static_cast<char>(service.size()) +
                            service + "\010conclave\010internal\0\0\1\0\1"s;
  const UniqueFd udp(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  sockaddr_in to{};
  to.sin_family = AF_INET;
  to.sin_port = htons(port);
  to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  if (udp.get() < 0) return false;
  if (::connect(udp.get(), reinterpret_cast<const sockaddr*>(&to), sizeof(to)) != 0) return false;
  ::send(udp.get(), query.data(), query.size(), 0);
  pollfd answered{udp.get(), POLLIN, 0};
  std::array<char, 512> answer{};
  constexpr std::size_t kAnswerCount = 7;  // its lower byte
  return ::poll(&answered, 1, 1000) == 1 &&
         ::recv(udp.get(), answer.data(), answer.size(), 0) > 12 && answer[kAnswerCount] != 0;
}

struct BridgeCase {
  std::string verb;
  std::vector<std::string> words;
  std::function<bool(const std::string& service)> shows;
};

// The new services sort last, so a bridge that shows one has taken in all others.
Result<Row> measure_bridge(Rig& rig, const BridgeCase& bridge, const std::filesystem::path& folder,
                           std::int64_t& added) {
  const auto command = std::filesystem::read_symlink("/proc/self/exe").parent_path() / "conclave";
  if (!std::filesystem::exists(command)) return failure("there is no " + command.string());
  std::vector<std::string> words{command, bridge.verb, "--endpoints",
                                 "127.0.0.1:" + std::to_string(rig.server().port())};
  words.insert(words.end(), bridge.words.begin(), bridge.words.end());
  test::Process process(words, folder / (bridge.verb + ".log"));
  // Returns the seconds until the bridge shows a new service.
  const auto add_service = [&]() -> Result<double> {
    const std::string service = "z" + std::to_string(1'000'000 + ++added);
    const TimePoint began = Clock::now();
    if (Result<void> put = put_instances(rig, {service}, 0); !put) return put.error();
    while (!bridge.shows(service)) {
      if (process.poll() || is_interrupted() || Clock::now() > began + kBridgeLimit) {
        return failure(bridge.verb + " does not show a change: " + process.output());
      }
      std::this_thread::sleep_for(std::max<std::chrono::nanoseconds>((Clock::now() - began) / 20,
                                                                     std::chrono::milliseconds(1)));
    }
    return std::chrono::duration<double>(Clock::now() - began).count();
  };
  const Result<double> start_s = add_service();
  if (!start_s) return start_s.error();
  const double cpu_before_s = process_cpu_seconds(process.pid());
  const std::int64_t changes = rig.parameter("w30-changes");
  double sum_s = 0;
  for (std::int64_t i = 0; i < changes; ++i) {
    const Result<double> took_s = add_service();
    if (!took_s) return took_s.error();
    sum_s += *took_s;
  }
  const double each_ms = 1e3 / static_cast<double>(changes);
  const double cpu_s = process_cpu_seconds(process.pid()) - cpu_before_s;
  return Row{"W30/" + bridge.verb,
             bridge.verb + ", " + std::to_string(rig.parameter("w30-instances")) + " instances",
             {{"start", "s", *start_s, Better::lower},
              {"change shown", "ms", sum_s * each_ms, Better::lower},
              {"bridge's CPU", "ms/change", cpu_s * each_ms, Better::lower, /*is_context=*/true},
              {"bridge's memory", "MiB", memory_of(process.pid()).resident_mib, Better::lower,
               /*is_context=*/true}}};
}

}  // namespace

Result<std::vector<Row>> bridges_of_a_large_registry(Rig& rig) {
  std::vector<std::string> services(static_cast<std::size_t>(
      std::max<std::int64_t>(rig.parameter("w30-instances") / kInstancesInService, 1)));
  for (std::size_t i = 0; i < services.size(); ++i) services[i] = "service-" + std::to_string(i);
  for (std::int64_t number = 0; number < kInstancesInService; ++number) {
    if (Result<void> put = put_instances(rig, services, number); !put) return put.error();
  }
  const test::TempDir folder;
  const std::string file = folder.path() / "upstreams.conf";
  const std::uint16_t dns_port = test::free_port();
  const std::string store = "127.0.0.1:" + std::to_string(rig.server().port());
  const BridgeCase bridges[] = {
      {"render",
       {"nginx-upstreams", file, "--wait", "1ms"},
       [&](const std::string& service) {
         const Result<std::string> text = read_file(file);
         return text && text->rfind(service) != std::string::npos;
       }},
      {"dns",
       {"--listen", "127.0.0.1:" + std::to_string(dns_port)},
       [&](const std::string& service) { return dns_has(dns_port, service); }},
      {"mirror",
       {registry::registry_prefix(), "--to", store, "--dest-prefix", "copy/"},
       [&](const std::string& service) {
         const Result<std::int64_t> copied = rig.count("copy/" + service);
         return copied && *copied == 1;
       }}};
  std::vector<Row> rows;
  rows.reserve(std::size(bridges));
  std::int64_t added = 0;
  for (const BridgeCase& bridge : bridges) {
    Result<Row> row = measure_bridge(rig, bridge, folder.path(), added);
    if (!row) return row.error();
    rows.push_back(*std::move(row));
  }
  return rows;
}

}  // namespace conclave::bench
