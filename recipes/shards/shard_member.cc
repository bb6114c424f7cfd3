#include "conclave/shards/shard_member.h"

#include <map>
#include <mutex>
#include <utility>

#include "conclave/base/check.h"
#include "conclave/base/os/random_seed.h"
#include "conclave/base/os/stop.h"
#include "conclave/machine/own_thread.h"
#include "conclave/session/key_part.h"
#include "conclave/session/session_source.h"
#include "conclave/shards/shards_core.h"
#include "conclave/store/patience.h"

namespace conclave {
namespace {

using shards::ShardsConfig;
using shards::ShardsCore;

constexpr std::int64_t kShardsMax = 4096;

Result<void> check(const std::string& group, const ShardOptions& options) {
  if (Result<void> good = session::check_part("group", group); !good) return good;
  if (Result<void> good = session::check_part("name", options.name); !good) return good;
  if (options.shards < 1 || options.shards > kShardsMax) {
    return Error{Errc::invalid_argument, "shards must be from 1 to 4096"};
  }
  if (options.join_delay.count() < 0) {
    return Error{Errc::invalid_argument, "join_delay must not be below 0"};
  }
  return {};
}

}  // namespace

struct ShardMember::State {
  std::shared_ptr<session::SessionSource> source;
  std::stop_source left;
  std::mutex mutex;  // guards the fields below
  ShardsConfig config;
  std::shared_ptr<ShardsCore> core;
  // By number, for the latest ownership of each shard. Its copies share the order of their writes.
  std::map<std::int64_t, GuardedTxn> empty_txns;
};

Result<ShardMember> ShardMember::join(Session& session, std::string group, ShardOptions options) {
  if (Result<void> good = check(group, options); !good) return good.error();
  if (!session.valid() && !session.source()->is_lasting()) {
    return Error{Errc::session_lost, "the session is lost"};
  }
  auto state = std::make_unique<State>();
  state->source = session.source();
  state->config = {.group = std::move(group),
                   .name = std::move(options.name),
                   .shards = options.shards,
                   .join_delay = Timeout(options.join_delay).length()};
  return ShardMember(std::move(state));
}

std::shared_ptr<ShardsCore> ShardMember::core() const {
  const std::lock_guard lock(state_->mutex);
  const auto session = state_->source->latest();
  const bool is_new = session->valid() && session->lease() != state_->config.lease;
  if (!state_->core || (is_new && !state_->left.stop_requested())) {
    state_->config.lease = session->lease();
    state_->config.nonce = random_seed();
    state_->empty_txns.clear();
    state_->core = std::make_shared<ShardsCore>(session, state_->config);
    session->executor().post([started = state_->core] { started->start(); });
  }
  return state_->core;
}

ShardMember::ShardMember(std::unique_ptr<State> state) : state_(std::move(state)) {
  core();
}
ShardMember::ShardMember(ShardMember&&) noexcept = default;
ShardMember& ShardMember::operator=(ShardMember&& other) noexcept {
  if (this != &other) {
    leave_quietly();
    state_ = std::move(other.state_);
  }
  return *this;
}
ShardMember::~ShardMember() {
  leave_quietly();
}

std::vector<OwnedShard> ShardMember::shards() const {
  return core()->shards();
}
bool ShardMember::owns(const OwnedShard& shard) const {
  return core()->owns(shard);
}

Result<std::vector<OwnedShard>> ShardMember::next(const std::vector<OwnedShard>& seen,
                                                  std::stop_token stop,
                                                  std::optional<Instant> deadline) const {
  const auto source = state_->source;
  const std::stop_token left = state_->left.get_token();
  for (;;) {
    auto got = core()->next(seen, stop, deadline);
    if (got || got.error().code != Errc::session_lost || !source->is_lasting()) {
      return machine::explain_early_timeout(source->executor(), deadline, std::move(got));
    }
    if (!seen.empty()) return std::vector<OwnedShard>();
    const EitherStop ended(stop, left);
    const Result<void> opened = source->acquire({ended.token(), deadline, session::InPause::ignore},
                                                [](const auto&) { return Result<void>(); });
    if (left.stop_requested()) return Error{Errc::not_held, "this member has left the group"};
    if (!opened) return opened.error();
  }
}

void ShardMember::give_back(const OwnedShard& shard) {
  const auto member = core();
  member->hide(shard);
  member->executor().post([member, shard] { member->give_back(shard); });
}
Guard ShardMember::guard(const OwnedShard& shard) const {
  return core()->guard(shard);
}
GuardedTxn ShardMember::txn(const OwnedShard& shard) const {
  const auto member = core();
  const std::lock_guard lock(state_->mutex);
  const auto known = state_->empty_txns.find(shard.number);
  if (known != state_->empty_txns.end() && known->second.guard_.fence() == shard.fence) {
    return known->second;
  }
  GuardedTxn txn(member->store(), member->guard(shard));
  txn.order_ = std::make_shared<GuardedTxn::Order>();
  txn.order_->seen_revision = shard.fence.revision;
  // A caller with a former fence must not replace the order of the present ownership.
  if (member->owns(shard)) state_->empty_txns.insert_or_assign(shard.number, txn);
  return txn;
}

void ShardMember::leave_quietly() {
  if (!state_) return;
  const DestructorWait wait(state_->source->executor(), std::chrono::seconds(5));
  static_cast<void>(leave(wait.timeout()));
}

Result<void> ShardMember::leave(Timeout timeout) {
  CONCLAVE_CHECK(state_, "leave() of a ShardMember that was moved from");
  state_->left.request_stop();
  const auto member = core();
  Executor& executor = member->executor();
  executor.post([member] { member->leave(); });
  if (machine::is_own_thread(executor)) return machine::background_error("leaving the group");
  return member->wait_out(timeout.deadline_from(executor.now()));
}

}  // namespace conclave
