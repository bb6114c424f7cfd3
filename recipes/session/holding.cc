#include "conclave/session/holding.h"

#include <utility>

#include "conclave/base/check.h"
#include "conclave/session/await.h"
#include "conclave/session/own_hold.h"
#include "conclave/session/turn/claim.h"
#include "conclave/session/turn/claim_wait.h"

namespace conclave {

Holding::Holding(std::shared_ptr<session::Claim> claim, std::shared_ptr<session::Level> level)
    : claim_(std::move(claim)), level_(std::move(level)) {}
Holding::Holding(Holding&&) noexcept = default;

Holding& Holding::operator=(Holding&& other) noexcept {
  if (this != &other) {
    if (!leave_nested()) session::release_quietly(claim_);
    claim_ = std::move(other.claim_);
    level_ = std::move(other.level_);
  }
  return *this;
}

Holding::~Holding() {
  if (!leave_nested()) session::release_quietly(claim_);
}

std::optional<Result<void>> Holding::leave_nested() {
  if (!level_) return std::nullopt;
  const std::optional<Error> loss = level_->has_left() ? std::nullopt : why_lost();
  if (!level_->leave()) return std::nullopt;
  return loss ? *loss : Result<void>();
}

Result<void> Holding::give_back(Timeout timeout) {
  if (!claim_) return {};
  if (std::optional<Result<void>> left = leave_nested()) return *std::move(left);
  return session::release(claim_, timeout.length());
}

void Holding::async_release(Handler<void> done) {
  if (const std::optional<Result<void>> left = leave_nested())
    return session::post_result(claim_->executor(), std::move(done), *left);
  session::async_release(claim_, std::chrono::seconds(5), std::move(done));
}

void Holding::let_go() {
  // The claim lives on in its session, and nobody is left to send heartbeats.
  heartbeat(Duration::max());
  claim_.reset();
}

bool Holding::is_releasing() const {
  return claim_ && claim_->release_announced();
}

Fence Holding::fence() const {
  return claim_ ? claim_->fence() : Fence{};
}

const std::string& Holding::key() const {
  CONCLAVE_CHECK(claim_, "key() of a handle that was moved from");
  return claim_->key();
}

bool Holding::valid() const {
  return claim_ && claim_->valid() && !(level_ && level_->has_left());
}
Instant Holding::valid_until() const {
  return claim_ && !(level_ && level_->has_left()) ? claim_->valid_until() : Instant::min();
}
std::stop_token Holding::lost() const {
  return claim_ ? claim_->lost() : std::stop_token{};
}
std::optional<Error> Holding::why_lost() const {
  return claim_ ? claim_->why_lost() : std::nullopt;
}

void Holding::async_lost(AsyncOptions options, Handler<void> done) const {
  CONCLAVE_CHECK(claim_, "async_lost() of a handle that was moved from");
  session::async_wait_for_loss(claim_, std::move(options), std::move(done));
}

void Holding::heartbeat(Timeout within) const {
  expect_heartbeat(within, nullptr);
}

void Holding::expect_heartbeat(Timeout within, std::function<void()> on_overdue) const {
  if (claim_) claim_->expect_heartbeat(within.length(), std::move(on_overdue));
}

Guard Holding::guard() const {
  CONCLAVE_CHECK(claim_, "guard() of a handle that was moved from");
  return claim_->guard();
}

Guard Holding::guard_while_unchanged() const {
  return Guard::while_unchanged(key(), fence(), claim_->seen_revision);
}

void Holding::note_downgrade() const {
  claim_->is_downgraded = true;
}

GuardedTxn Holding::txn() const {
  CONCLAVE_CHECK(claim_, "txn() of a handle that was moved from");
  return attach({claim_->store(), claim_->guard()});
}

GuardedTxn Holding::attach(GuardedTxn txn) const {
  txn.claim_ = claim_;
  txn.level_ = level_;
  return txn;
}

LeaseId Holding::lease() const {
  CONCLAVE_CHECK(claim_, "lease() of a handle that was moved from");
  return claim_->session().lease();
}

Store& Holding::store() const {
  CONCLAVE_CHECK(claim_, "store() of a handle that was moved from");
  return claim_->store();
}

}  // namespace conclave
