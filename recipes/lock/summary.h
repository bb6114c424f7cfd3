#pragma once

#include <cstdint>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/session/summary.h"
#include "conclave/session/turn/turn_key.h"

namespace conclave {

struct LockRecord {
  QueueState queue{};  // has at least one holder or waiter
  // Maps the lease of each detached lock (detached_lock.h) to its expiry time, if that is known.
  std::map<LeaseId, std::int64_t> expires_ms{};
  // Maps the fence of each holder to the time at which it got the lock, or to 0 if that is unknown.
  std::map<std::int64_t, std::int64_t> held_since_ms{};

  std::int64_t expiry_of(const Contender& contender) const {
    const auto found = expires_ms.find(contender.lease);
    return found == expires_ms.end() ? 0 : found->second;
  }
};

inline summary::Summary summarize(LockRecord lock) {
  using summary::Count;
  const std::vector<Contender>& all = lock.queue.contenders;
  summary::Field::Objects holders;
  for (const Contender& one : all) {
    if (!one.holds) continue;
    const HolderInfo info = one.info.value_or(HolderInfo());
    holders.push_back({{"fence", one.fence.revision},
                       {"host", info.host},
                       {"pid", info.pid},
                       {"label", info.label},
                       {"since_ms", info.since_ms}});
    if (info.detached_ttl_s != 0) holders.back().push_back({"expires_ms", lock.expiry_of(one)});
  }
  const Contender& first = all.front();
  const std::int64_t waiting = std::ssize(all) - std::ssize(holders);
  summary::Summary out{
      .line = {"held by ", first, summary::Age{first.info ? first.info->since_ms : 0},
               summary::Expiry{lock.expiry_of(first)},
               Count{std::ssize(holders) - 1, "more reading"}, Count{waiting, "waiting"}},
      .fields = {{"holders", holders}, {"waiting", waiting}}};
  out.state = std::move(lock);
  return out;
}

inline constexpr summary::Recipe kLockRecipe{
    .plural = "locks", .root = "", .prefixes_of = [](std::string_view name) {
      return std::vector{session::queue_prefix(name)};
    }};

}  // namespace conclave
