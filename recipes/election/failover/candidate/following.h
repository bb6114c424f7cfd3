#pragma once

#include <cstdint>
#include <optional>

#include "conclave/election/failover/candidate/role.h"

namespace conclave::election {

// A service's attempts to follow a leader. An attempt outlasts its order, because a hook needs time
// to end, and changes the service's data until then.
class Following {
 public:
  enum class Attempt : std::uint8_t {
    none,       // there has been none, or the last one has succeeded
    running,    // it is repeated until it succeeds, or until the service confirms its end
    ending,     // it has succeeded after its order was withdrawn, and its end is not confirmed yet
    abandoned,  // it has ended without success
  };

  // Whether the service may still replicate a leader. It matters only under --copies.
  enum class Link : std::uint8_t { attached, detaching, detached };

  // Each returns whether the service has to be given that order.
  bool begin(const Order& follow);
  bool withdraw();
  // `ended`: the fence of the last term, by which the report is told from that of an earlier order.
  bool detach(Fence ended);
  // Another hook takes over, which terminates the attempt.
  void on_promotion();
  void on_demotion();
  // The service may have forgotten its leader, so the next begin() gives the order again.
  void forget_leader();
  void stop_serving() { serves_ = false; }

  void on_succeeded();
  void on_failed();
  void on_withdrawal_confirmed();
  void on_detached(Fence ended);

  // The order that the service is to follow now, if any.
  const std::optional<Order>& order() const { return order_; }
  // Whether it was told to follow and has not succeeded since.
  bool is_busy() const { return attempt_ == Attempt::running || attempt_ == Attempt::abandoned; }
  bool runs_hook() const { return attempt_ == Attempt::running || attempt_ == Attempt::ending; }
  Link link() const { return link_; }
  // Whether the service serves as a follower. It goes on doing so while it turns to a new leader.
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
