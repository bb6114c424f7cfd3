#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/base/random.h"
#include "conclave/registry/directory_view.h"

namespace conclave {

enum class BalancePolicy : std::uint8_t {
  round_robin,  // each in its turn, whatever its weight
  weighted,     // at random, in proportion to the weights
  // Draws two instances in proportion to the weights, and takes the one that has fewer requests
  // under way for its weight. For requests that take very different times.
  least_loaded,
  // The same instance for the same key, as long as it is there; when instances come or go, only
  // their share of the keys moves. If it has too many requests under way, the next one on the ring
  // gets the request.
  consistent_hash,
};

struct BalancerOptions {
  BalancePolicy policy = BalancePolicy::weighted;
  // The balancer prefers this zone. It uses other zones only while none, or fewer than half, of
  // this zone's instances are available. Empty: no preference.
  std::string zone{};
  // For consistent_hash: the percentage by which an instance may exceed its share of the in-flight
  // requests.
  int overload_percent = 25;
  std::uint64_t seed = 0;  // seeds the random choices; 0: use a random seed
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
  const Instance& operator*() const { return known_->instance; }
  const Instance* operator->() const { return &known_->instance; }
  const InstancePointer& known() const { return known_; }

 private:
  friend class Balancer;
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
// Not thread-safe: give each thread a Balancer of its own. It counts only the requests that it has
// placed itself.
//
//   DirectoryReader reader(directory);
//   Balancer balancer({.policy = BalancePolicy::least_loaded, .zone = "rack-7"});
//   Pick backend = balancer.pick(reader.view()->service("web"));
//   if (!backend) return answer_503();
//   forward(request, backend->address);
class Balancer {
 public:
  explicit Balancer(BalancerOptions options = {});

  // Costs O(1) or O(log n), and O(n log n) when the view has changed since the last call. Only
  // consistent_hash uses `key`. `tried` lists the instances that have already failed this request;
  // the balancer picks one of them only if it has no other candidate.
  Pick pick(const std::shared_ptr<const ServiceView>& service, std::string_view key = {},
            std::span<const InstancePointer> tried = {});

 private:
  struct Candidate {
    InstancePointer known;
    std::shared_ptr<Pick::Load> load;
    std::int64_t weights_up_to = 0;  // the cumulative weight, including this candidate's
  };
  struct RingPoint {
    std::uint64_t place = 0;
    std::size_t candidate = 0;
  };

  // The state for one service.
  struct Pool {
    std::shared_ptr<const ServiceView> view;  // the view that the fields below were built from
    std::vector<Candidate> candidates;
    std::vector<RingPoint> ring;  // by place
    std::size_t turn = 0;
    std::shared_ptr<Pick::Load> under_way = std::make_shared<Pick::Load>(0);

    std::int64_t total_weight() const { return candidates.back().weights_up_to; }
    void prepare_ring();
    std::size_t less_loaded(std::size_t one, std::size_t other) const;
  };

  Pool& pool_of(const std::string& service);
  void prepare(Pool& pool, const std::shared_ptr<const ServiceView>& service);
  std::size_t draw_by_weight(const Pool& pool);
  std::size_t choose(Pool& pool);
  std::size_t choose_on_ring(const Pool& pool, std::string_view key,
                             std::span<const InstancePointer> tried) const;

  BalancerOptions options_;
  Random random_;
  std::map<std::string, Pool> pools_;  // by the service's name
};

}  // namespace conclave
