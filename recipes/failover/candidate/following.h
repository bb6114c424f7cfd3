#pragma once

#include <cstdint>
#include <optional>

#include "conclave/failover/candidate/role.h"

namespace conclave::election {

// Tracks a service's attempts to follow a leader. An attempt can go on after it is cancelled,
// because the --on-follower hook needs time to stop, and may change the service's data until then.
class Following {
 public:
  enum class Attempt : std::uint8_t {
    none,       // there has been no attempt, or the last attempt has succeeded
    running,    // the service retries until it succeeds, or confirms that it has stopped
    ending,     // the attempt was cancelled but succeeded; the hook may still be running
    abandoned,  // the attempt has ended without success
  };

  // Whether the service may still be replicating a leader. This matters only with --copies.
  enum class Link : std::uint8_t { attached, detaching, detached };

  // These three methods return true if the service has to be told about the change.
  bool begin(const Order& follow);
  bool withdraw();
  // `ended` is the fence of the term that has ended. on_detached() must be given the same fence.
  bool detach(Fence ended);
  // A promotion or a demotion terminates any attempt to follow.
  void on_promotion();
  void on_demotion();
  // Call this if the service may have forgotten its leader. It will then be told again to follow.
  void forget_leader();
  void stop_serving() { serves_ = false; }

  void on_succeeded();
  void on_failed();
  void on_withdrawal_confirmed();
  void on_detached(Fence ended);

  const std::optional<Order>& order() const { return order_; }
  // Whether the service was told to follow, and has not succeeded since.
  bool is_busy() const { return attempt_ == Attempt::running || attempt_ == Attempt::abandoned; }
  bool runs_hook() const { return attempt_ == Attempt::running || attempt_ == Attempt::ending; }
  Link link() const { return link_; }
  // Whether the service is a working follower. It remains so while it switches to a new leader.
  bool serves() const { return serves_; }

 private:
  void on_hook_ended();

  Attempt attempt_ = Attempt::none;
  Link link_ = Link::attached;
  Fence detaches_after_;  // valid while detaching
  std::optional<Order> order_;
  bool serves_ = false;
  int unconfirmed_withdrawals_ = 0;
};

}  // namespace conclave::election
