#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/lifetime.h"
#include "conclave/base/random.h"
#include "conclave/registry/directory_view.h"

namespace conclave {

namespace registry {
class BalancerLane;
}

enum class BalancePolicy : std::uint8_t {
  round_robin,  // each in its turn, whatever its weight
  weighted,     // at random, in proportion to the weights
  // Draws two different instances in proportion to the weights, and takes the one that has fewer
  // requests under way for its weight. For requests that take very different times. An instance
  // with over four fifths of all weight passes a request on only if the other would then not be the
  // busier one for its weight, so that an idle canary keeps its small share.
  least_loaded,
  // The same instance for the same key, as long as it is there; when instances come or go, only
  // their share of the keys moves. If it has too many requests under way, the next one on the ring
  // gets the request.
  consistent_hash,
};

struct BalancerOptions {
  BalancePolicy policy = BalancePolicy::weighted;
  // The balancer prefers this zone. It uses other zones only while none, or fewer than half, of
  // this zone's instances are available. An instance that the request has tried, or that the
  // balancer avoids, does not count as available. Empty: no preference.
  std::string zone{};
  // For consistent_hash: the percentage by which an instance may exceed its share of the in-flight
  // requests.
  int overload_percent = 25;
  std::uint64_t seed = 0;  // seeds the random choices; 0: use a random seed
  // How long the balancer avoids an instance after Balancer::report_failure(). The default is the
  // default TTL, after which a dead instance has left the registry.
  std::chrono::milliseconds avoid_for{10'000};
};

// An instance that was chosen for a request. The request counts as under way until the Pick is
// destroyed, on whatever thread.
class [[nodiscard]] Pick {
 public:
  Pick() = default;  // no instance
  Pick(Pick&& other) noexcept = default;
  Pick& operator=(Pick&& other) noexcept;
  ~Pick() { end(); }

  // False if the service has no available instance.
  explicit operator bool() const { return known_ != nullptr; }
  // The Pick must hold an instance.
  const Instance& operator*() const CONCLAVE_LIFETIME_BOUND { return known_->instance; }
  const Instance* operator->() const CONCLAVE_LIFETIME_BOUND { return &known_->instance; }
  const InstancePointer& known() const CONCLAVE_LIFETIME_BOUND { return known_; }

 private:
  friend class registry::BalancerLane;
  using Load = std::atomic<std::int64_t>;
  Pick(InstancePointer known, std::shared_ptr<Load> load, std::shared_ptr<Load> all);
  void end();

  InstancePointer known_;
  // The counts of in-flight requests: for this instance, and in total.
  std::shared_ptr<Load> load_;
  std::shared_ptr<Load> all_;
};

// Chooses the instance for each request. One Balancer can serve any number of services.
//
// Threads: any. Share one Balancer, so that a failure that one thread reports spares all others.
// Threads that pick at the same time do not wait for each other. They are spread over up to 64
// groups, each with its own turn for round_robin and its own count of requests for consistent_hash.
// The least_loaded balancers of a process count their requests together, for each instance with the
// same service, id and address.
//
//   DirectoryReader reader(directory);  // one for each thread
//   Balancer balancer({.policy = BalancePolicy::least_loaded, .zone = "rack-7"});
//   Pick backend = balancer.pick(reader.view()->service("web"));
//   if (!backend) return answer_503();
//   if (!forward(request, backend->address)) balancer.report_failure(*backend);
class Balancer {
 public:
  explicit Balancer(BalancerOptions options = {});
  // A copy starts with the same options and failures, and is independent from then on.
  Balancer(const Balancer& other);
  Balancer(Balancer&& other) noexcept;
  Balancer& operator=(Balancer other) noexcept;
  ~Balancer();

  // Costs O(1) or O(log n), and O(n log n) when the view has changed since the last call. Each
  // tried or avoided instance adds a little. Only consistent_hash uses `key`.
  //
  // `tried` lists the instances that have already failed this request. The balancer chooses as if
  // the tried and the avoided instances were down, so zones, weights and the ring apply to a retry
  // too. If that leaves no instance, it takes an avoided one, and as the last resort a tried one.
  Pick pick(const std::shared_ptr<const ServiceView>& service, std::string_view key = {},
            std::span<const InstancePointer> tried = {});
  // Like pick(), but takes the time from the caller instead of BootClock.
  Pick pick_at(Instant now, const std::shared_ptr<const ServiceView>& service,
               std::string_view key = {}, std::span<const InstancePointer> tried = {});

  // Makes the next picks avoid the instance, until BalancerOptions::avoid_for has passed since its
  // last reported failure. If its id is registered with another address, that address gets requests
  // at once. Report faults of the instance, such as a refused connection, and not bad requests.
  //
  // If many instances fail, the fault may be the caller's own. So a first attempt avoids only the
  // most recently reported ones, up to half of the service by weight and rounded up to a whole
  // instance. A retry avoids them all.
  void report_failure(const Instance& instance, Instant now = BootClock::now());

 private:
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace conclave
