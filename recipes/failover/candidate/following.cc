#include "conclave/failover/candidate/following.h"

#include <utility>

#include "conclave/base/check.h"

namespace conclave::election {

bool Following::begin(const Order& follow) {
  CONCLAVE_CHECK(follow.kind == Order::Kind::follow, "an attempt begins with an order to follow");
  // Compare the fence too, because a client that campaigns again in one session reuses its key.
  if (order_ && order_->key == follow.key && order_->value == follow.value &&
      order_->fence == follow.fence) {
    return false;
  }
  order_ = follow;
  link_ = Link::attached;
  attempt_ = Attempt::running;
  return true;
}

bool Following::withdraw() {
  const bool had_order = std::exchange(order_, std::nullopt).has_value();
  if (!had_order && (!runs_hook() || unconfirmed_withdrawals_ > 0)) return false;
  ++unconfirmed_withdrawals_;
  return true;
}

bool Following::detach(Fence ended) {
  CONCLAVE_CHECK(!order_, "the order to follow is withdrawn before the service detaches");
  if (link_ != Link::attached) return false;
  link_ = Link::detaching;
  detaches_after_ = ended;
  return true;
}

void Following::on_detached(Fence ended) {
  const bool is_latest = ended == Fence{} || ended == detaches_after_;
  if (link_ == Link::detaching && is_latest) link_ = Link::detached;
}

void Following::on_promotion() {
  link_ = Link::attached;
  attempt_ = Attempt::none;
  forget_leader();
}

void Following::on_demotion() {
  link_ = Link::attached;
  on_hook_ended();
  forget_leader();
}

void Following::forget_leader() {
  order_.reset();
  serves_ = false;
}

void Following::on_succeeded() {
  serves_ = true;
  attempt_ = runs_hook() && !order_ ? Attempt::ending : Attempt::none;
}

void Following::on_failed() {
  serves_ = false;
  attempt_ = runs_hook() ? Attempt::running : Attempt::abandoned;
}

void Following::on_withdrawal_confirmed() {
  if (--unconfirmed_withdrawals_ == 0 && !order_) on_hook_ended();
}

void Following::on_hook_ended() {
  attempt_ = is_busy() ? Attempt::abandoned : Attempt::none;
}

}  // namespace conclave::election
