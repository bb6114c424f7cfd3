// W17: services with very many instances, and the directories that follow them.
#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "conclave/bench/load/recipe_client.h"
#include "conclave/bench/workload.h"
#include "conclave/machine/driver.h"
#include "conclave/registry/following/directory_machine.h"
#include "conclave/registry/registry_core.h"

namespace conclave::bench {
namespace {

constexpr std::chrono::minutes kPhaseLimit(2);
constexpr std::int64_t kInstancesOfService = 100;
constexpr std::int64_t kInstancesOfProcess = 500;
constexpr std::chrono::seconds kTtl(10);

// So that each process has instances of all services.
std::string service_of(std::int64_t instance, std::int64_t instances) {
  return "service-" +
         std::to_string(instance % std::max<std::int64_t>(instances / kInstancesOfService, 1));
}

// The directory of one process. It reports each new view through a callback.
class Follower final : public machine::Driver<Follower> {
 public:
  using OnView = std::function<void(const DirectoryView& view)>;

  explicit Follower(Store& store)
      : Driver(store),
        machine_({.publish_interval = std::chrono::milliseconds(10),
                  .keep = {.percent = 50, .min = 3, .keep_for = std::chrono::minutes(1)}}) {}

  void start() {
    machine_.start(executor().now());
    run();
  }
  void on_view(OnView on_view) { on_view_ = std::move(on_view); }
  const DirectoryView* view() const { return view_.get(); }

 private:
  friend Driver;
  registry::DirectoryMachine& machine() { return machine_; }
  void before_answer() { machine_.on_cluster(executor().now(), store().cluster_id()); }
  void report(registry::Published published) {
    view_ = std::move(published.view);
    if (on_view_) on_view_(*view_);
  }

  registry::DirectoryMachine machine_;
  std::shared_ptr<const DirectoryView> view_;
  OnView on_view_;
};

std::size_t instances_in(const DirectoryView& view) {
  std::size_t count = 0;
  for (const auto& [name, service] : view.services()) count += service->instances().size();
  return count;
}

class Services {
 public:
  explicit Services(Rig& rig) : rig_(rig) {}

  // Announces `count` instances, from a few processes.
  Result<void> announce(std::int64_t count) {
    for (std::int64_t first = 0; first < count; first += kInstancesOfProcess) {
      auto client = connect();
      if (!client) return client.error();
      session::SessionConfig config;
      config.ttl = kTtl;
      config.margin = session::default_margin(config.ttl);
      config.open_timeout = kPhaseLimit;
      Process process{*std::move(client), nullptr, {}};
      process.registry = std::make_shared<registry::RegistryCore>(process.client->store(), config,
                                                                  OtherForms{}, ++seed_);
      process.registry->start();
      for (std::int64_t i = first; i < std::min(count, first + kInstancesOfProcess); ++i) {
        const auto one = process.registry->make_registration(
            {.service = service_of(i, count),
             .id = "instance-" + std::to_string(i),
             .address = "10.0.0.1:" + std::to_string(1 + i % 65'000),
             .version = "0"},
            ++seed_);
        process.registry->announce(one);
        process.registrations.push_back(one);
      }
      processes_.push_back(std::move(process));
    }
    return run_until("announcing", [this] {
      return std::ranges::all_of(processes_, [](const Process& process) {
        return std::ranges::all_of(process.registrations, [](const auto& one) {
          return one->standing().state == RegistrationState::registered;
        });
      });
    });
  }

  // Starts all directories at once; returns how long it took until each had a view of everything.
  Result<double> follow(std::int64_t directories) {
    const std::size_t all = instances();
    for (std::int64_t i = 0; i < directories; ++i) {
      auto client = connect();
      if (!client) return client.error();
      followers_.push_back({*std::move(client), nullptr});
      followers_.back().second = std::make_shared<Follower>(followers_.back().first->store());
    }
    const TimePoint began = Clock::now();
    for (const auto& [client, follower] : followers_) follower->start();
    const Result<void> done = run_until("reading the registry", [&] {
      return std::ranges::all_of(followers_, [&](const auto& one) {
        return one.second->view() != nullptr && instances_in(*one.second->view()) == all;
      });
    });
    if (!done) return done.error();
    return seconds_since(began);
  }

  // Changes one instance after another; records how long it takes until all directories show it.
  Result<void> change(std::int64_t count, std::int64_t per_second, LatencyHistogram& latencies) {
    struct Change {
      std::string service;
      std::string id;
      std::string version;
      TimePoint made;
      std::vector<bool> seen;  // by directory
      std::size_t missing;     // directories
    };
    std::vector<Change> open;
    for (std::size_t i = 0; i < followers_.size(); ++i) {
      followers_[i].second->on_view([&, i](const DirectoryView& view) {
        for (Change& change : open) {
          if (change.seen[i]) continue;
          const InstancePointer known = view.service(change.service)->find(change.id);
          if (!known || known->instance.version != change.version) continue;
          change.seen[i] = true;
          --change.missing;
          if (change.missing == 0) latencies.record_ns((Clock::now() - change.made).count());
        }
        std::erase_if(open, [](const Change& change) { return change.missing == 0; });
      });
    }
    const TimePoint began = Clock::now();
    std::int64_t made = 0;
    std::function<void()> make_next = [&] {
      // Picks instances round-robin, so that the directories have time to see a change before the
      // same instance changes again.
      const auto& process = processes_[static_cast<std::size_t>(made) % processes_.size()];
      const std::size_t turn = static_cast<std::size_t>(made) / processes_.size();
      const auto& registration = process.registrations[turn % process.registrations.size()];
      Instance instance = registration->instance();
      instance.version = std::to_string(++version_);
      ++made;
      open.push_back({instance.service, instance.id, instance.version, Clock::now(),
                      std::vector<bool>(followers_.size()), followers_.size()});
      static_cast<void>(registration->change(std::move(instance)));
      if (made < count) {
        rig_.loop().at(
            began + made * std::chrono::nanoseconds(std::chrono::seconds(1)) / per_second,
            make_next);
      }
    };
    make_next();
    const Result<void> done =
        run_until("changing instances", [&] { return made == count && open.empty(); });
    for (const auto& [client, follower] : followers_) follower->on_view(nullptr);
    return done;
  }

  // Simulates the death of one process. Returns the time from the expiry of its lease until all
  // directories have dropped its instances.
  Result<double> die() {
    Process& victim = processes_.back();
    std::optional<Result<Renewal>> renewed;
    victim.client->store().renew(victim.registry->lease(), BootClock::now() + kPhaseLimit,
                                 [&](Result<Renewal> answer) { renewed = std::move(answer); });
    const Result<void> told = run_until("renewing a lease", [&] { return renewed.has_value(); });
    if (!told) return told.error();
    if (!*renewed) return renewed->error();
    const TimePoint expires = Clock::now() - (BootClock::now() - (*renewed)->sent_at) +
                              std::chrono::nanoseconds((*renewed)->ttl);
    processes_.pop_back();
    const std::size_t left = instances();
    const Result<void> done = run_until("expiry of a dead process's lease", [&] {
      return std::ranges::all_of(
          followers_, [&](const auto& one) { return instances_in(*one.second->view()) == left; });
    });
    if (!done) return done.error();
    return seconds_since(expires);
  }

  std::size_t instances() const {
    std::size_t count = 0;
    for (const Process& process : processes_) count += process.registrations.size();
    return count;
  }

 private:
  struct Process {
    std::unique_ptr<RecipeClient> client;  // destroyed last
    std::shared_ptr<registry::RegistryCore> registry;
    std::vector<std::shared_ptr<registry::RegistrationCore>> registrations;
  };

  static double seconds_since(TimePoint began) {
    return std::chrono::duration<double>(Clock::now() - began).count();
  }
  Result<std::unique_ptr<RecipeClient>> connect() {
    return RecipeClient::connect(rig_.loop(), rig_.server().port(), ++seed_, requests_);
  }
  Result<void> run_until(const std::string& what, const std::function<bool()>& done) {
    if (rig_.loop().run(done, kPhaseLimit)) return {};
    return failure("W17: " + what + " takes longer than 2 minutes");
  }

  Rig& rig_;
  RequestCount requests_;
  std::uint64_t seed_ = 0;
  std::int64_t version_ = 0;  // of the last change
  std::vector<Process> processes_;
  std::vector<std::pair<std::unique_ptr<RecipeClient>, std::shared_ptr<Follower>>> followers_;
};

}  // namespace

Result<std::vector<Row>> run_registry(Rig& rig) {
  const std::int64_t instances = rig.parameter("w17-instances");
  const std::int64_t directories = rig.parameter("w17-directories");
  const std::int64_t changes = rig.parameter("w17-changes");
  Services services(rig);
  if (Result<void> done = services.announce(instances); !done) return done.error();
  const Result<double> first_views = services.follow(directories);
  if (!first_views) return first_views.error();

  LatencyHistogram latencies;
  const UsageMeter meter(rig.servers().pids());
  const Result<void> changed =
      services.change(changes, rig.parameter("w17-changes-per-second"), latencies);
  const Usage usage = meter.stop();
  if (!changed) return changed.error();
  const Result<double> overdue = services.die();
  if (!overdue) return overdue.error();
  // The directories now remember the dead instances, which must not slow them down.
  LatencyHistogram after_death;
  const Result<void> changed_again = services.change(
      std::max<std::int64_t>(changes / 4, 1), rig.parameter("w17-changes-per-second"), after_death);
  if (!changed_again) return changed_again.error();
  Result<std::int64_t> left = rig.count(registry::registry_prefix());
  if (!left) return left.error();
  std::set<std::string> names;
  for (std::int64_t i = 0; i < instances; ++i) names.insert(service_of(i, instances));
  for (const std::string& name : names) {
    const Result<std::int64_t> records = rig.count(registry::service_prefix(name) + "+seen:");
    if (!records) return records.error();
    *left -= *records;
  }
  if (*left != static_cast<std::int64_t>(services.instances())) {
    return failure("W17: the store has " + std::to_string(*left) + " instances");
  }

  Row row{"W17",
          std::to_string(instances) + " instances, " + std::to_string(directories) + " directories",
          {}};
  row.metrics = {{kMedian, "µs", latencies.percentile_us(0.5), Better::lower},
                 {kTail, "µs", latencies.percentile_us(0.99), Better::lower},
                 {"first views", "s", *first_views, Better::lower},
                 {"dead shown", "ms", std::max(*overdue * 1e3, 1.0), Better::lower},
                 {"p99 afterwards", "µs", after_death.percentile_us(0.99), Better::lower}};
  add_usage(row, usage, static_cast<double>(changes), "change");
  return std::vector<Row>{std::move(row)};
}

}  // namespace conclave::bench
