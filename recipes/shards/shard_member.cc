#include "conclave/shards/shard_member.h"

#include <utility>

#include "conclave/base/check.h"
#include "conclave/base/os/random_seed.h"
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

Result<ShardMember> ShardMember::join(Session& session, std::string group, ShardOptions options) {
  if (Result<void> good = check(group, options); !good) return good.error();
  if (session.source()->is_lasting()) {
    return Error{Errc::invalid_argument, "session must not be a lasting one"};
  }
  if (!session.valid()) return Error{Errc::session_lost, "the session is lost"};
  const auto core = std::make_shared<ShardsCore>(
      session.core(), ShardsConfig{.group = std::move(group),
                                   .name = std::move(options.name),
                                   .shards = options.shards,
                                   .join_delay = Timeout(options.join_delay).length(),
                                   .lease = session.lease(),
                                   .nonce = random_seed()});
  core->executor().post([core] { core->start(); });
  return ShardMember(core);
}

ShardMember::ShardMember(std::shared_ptr<ShardsCore> core) : core_(std::move(core)) {}
ShardMember::ShardMember(ShardMember&&) noexcept = default;
ShardMember& ShardMember::operator=(ShardMember&& other) noexcept {
  if (this != &other) {
    leave_quietly();
    core_ = std::move(other.core_);
  }
  return *this;
}
ShardMember::~ShardMember() {
  leave_quietly();
}

std::vector<OwnedShard> ShardMember::shards() const {
  return core_->shards();
}
Result<std::vector<OwnedShard>> ShardMember::next(const std::vector<OwnedShard>& seen,
                                                  std::stop_token stop,
                                                  std::optional<Instant> deadline) const {
  return machine::explain_early_timeout(core_->executor(), deadline,
                                        core_->next(seen, stop, deadline));
}
void ShardMember::give_back(const OwnedShard& shard) {
  core_->hide(shard);
  core_->executor().post([core = core_, shard] { core->give_back(shard); });
}
Guard ShardMember::guard(const OwnedShard& shard) const {
  return core_->guard(shard);
}
GuardedTxn ShardMember::txn(const OwnedShard& shard) const {
  return {core_->store(), guard(shard)};
}

void ShardMember::leave_quietly() {
  if (!core_) return;
  const DestructorWait wait(core_->executor(), std::chrono::seconds(5));
  static_cast<void>(leave(wait.timeout()));
}

Result<void> ShardMember::leave(Timeout timeout) {
  CONCLAVE_CHECK(core_, "leave() of a ShardMember that was moved from");
  Executor& executor = core_->executor();
  executor.post([core = core_] { core->leave(); });
  if (machine::is_own_thread(executor)) return machine::background_error("leaving the group");
  return core_->wait_out(timeout.deadline_from(executor.now()));
}

}  // namespace conclave
