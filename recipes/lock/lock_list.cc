#include "conclave/lock/lock_list.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string_view>
#include <tuple>
#include <unordered_set>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/text/numbers.h"
#include "conclave/session/await.h"
#include "conclave/session/key_part.h"
#include "conclave/session/key_roots.h"
#include "conclave/session/paged_read.h"
#include "conclave/session/store_calls.h"
#include "conclave/session/turn/key_break.h"
#include "conclave/session/turn/turn.h"
#include "conclave/session/turn/turn_key.h"

namespace conclave {
namespace {

constexpr std::int64_t kListPageKeys = 10'000;
constexpr int kListAttempts = 3;
constexpr std::string_view kJobLockEnd = "/lock";

// etcdctl and etcd's Go client end a lock key with its lease id in hex. Returns that id, or 0.
LeaseId lease_named_by(std::string_view key) {
  const auto id = parse_integer<std::uint64_t>(key.substr(key.rfind('/') + 1), 16);
  return static_cast<LeaseId>(id.value_or(0));
}

// Collects the keys of all holders and waiters below a prefix, grouped by the name of the lock.
class ContenderScan {
 public:
  explicit ContenderScan(Store& store) : store_(store) {}

  Result<void> scan(const std::string& prefix) {
    Get page{.key = prefix.empty() ? std::string(1, '\0') : prefix,
             .range_end = prefix_end(prefix),
             .limit = kListPageKeys,
             .keys_only = true};
    return session::read_in_pages(store_, page, session::Pages::at_one_revision,
                                  [this](const GetResult& keys) -> Result<bool> {
                                    if (revision_ == 0) revision_ = keys.revision;
                                    const Result<void> fetched = fetch_contenders(keys.kvs);
                                    return fetched ? Result<bool>(true) : fetched.error();
                                  });
  }

  std::int64_t revision() const { return revision_; }
  std::map<std::string, GetResult>& queues() { return queues_; }

 private:
  // Fetches the values of keys that look like lock keys. Adjacent keys are read in one request.
  Result<void> fetch_contenders(const std::vector<KeyValue>& keys) {
    const auto may_be = [this](const KeyValue& kv) { return may_be_contender(kv.key); };
    for (auto first = std::ranges::find_if(keys, may_be); first != keys.end();) {
      const auto end = std::find_if_not(first, keys.end(), may_be);
      Result<GetResult> run = session::read(
          store_,
          {.key = first->key, .range_end = std::prev(end)->key + '\0', .revision = revision_});
      if (!run) return run.error();
      for (KeyValue& kv : run->kvs) {
        const bool has_moved = session::is_broken(kv.value) || session::is_broken_leader(kv);
        const LeaseId named = has_moved ? 0 : lease_named_by(kv.key);
        if (kv.lease == 0 || (named != 0 && named != kv.lease)) continue;
        GetResult& queue = queues_[kv.key.substr(0, kv.key.rfind('/'))];
        queue.kvs.push_back(std::move(kv));
      }
      first = std::find_if(end, keys.end(), may_be);
    }
    return {};
  }

  bool may_be_contender(std::string_view key) {
    const std::size_t slash = key.rfind('/');
    if (slash == std::string_view::npos || slash == 0) return false;
    // Skip the keys that this library keeps for other purposes, such as "+sem/…" and "+svc/…".
    if (key.starts_with('+') && key.find('/') != slash && !key.starts_with(roots::kJobs)) {
      return false;
    }
    if (session::has_our_tag(key.substr(0, slash + 1), key)) return true;
    const LeaseId named = lease_named_by(key);
    return named != 0 && may_be_lease(named);
  }

  // Checks that a lease with this id exists, because a data key like "users/1234" also ends in hex.
  bool may_be_lease(LeaseId id) {
    if (!std::exchange(asked_for_leases_, true)) {
      const Instant deadline = store_.executor().now() + std::chrono::seconds(5);
      const auto ids =
          session::await_call<std::vector<LeaseId>>(store_, {deadline}, &Store::leases);
      if (ids) leases_.emplace(ids->begin(), ids->end());
    }
    // If we could not list the leases, guess: an id that a server chose is longer than 40 bits.
    return leases_ ? leases_->contains(id) : (static_cast<std::uint64_t>(id) >> 40) != 0;
  }

  Store& store_;
  std::int64_t revision_ = 0;
  bool asked_for_leases_ = false;
  std::optional<std::unordered_set<LeaseId>> leases_;
  std::map<std::string, GetResult> queues_;
};

ListedQueue listed_queue(const std::string& name, GetResult& read) {
  std::ranges::sort(read.kvs, {}, &KeyValue::create_revision);
  ListedQueue listed{.name = name, .queue = session::queue_state(name, read)};
  const bool locks = std::ranges::any_of(listed.queue.contenders, session::is_lock_contender);
  const std::size_t around_job = roots::kJobs.size() + kJobLockEnd.size();
  if (name.starts_with(roots::kJobs) && name.ends_with(kJobLockEnd) && name.size() > around_job) {
    listed.kind = QueueKind::job;
    listed.name = session::decode_part(name.substr(roots::kJobs.size(), name.size() - around_job));
  } else if (!locks) {
    listed.kind = QueueKind::election;
  }
  return listed;
}

// We mistake an election for a lock if someone uses its name for a lock. So mark a queue as an
// election if it has failover records (failover/KEYS.md). Read errors are ignored.
void recognize_elections(Store& store, LockList& list) {
  if (std::ranges::count(list.queues, QueueKind::lock, &ListedQueue::kind) == 0) return;
  const auto root_of = [](const ListedQueue& one) {
    return std::string(roots::kElections) + session::encode_part(one.name) + "/";
  };
  const std::string root =
      list.queues.size() == 1 ? root_of(list.queues.front()) : std::string(roots::kElections);
  const Result<GetResult> keys = session::read(
      store,
      {.key = root, .range_end = prefix_end(root), .revision = list.revision, .keys_only = true});
  if (!keys) return;
  const auto has_key_below = [&keys](const std::string& prefix) {
    const auto first = std::ranges::lower_bound(keys->kvs, prefix, {}, &KeyValue::key);
    return first != keys->kvs.end() && first->key.starts_with(prefix);
  };
  for (ListedQueue& one : list.queues) {
    if (one.kind == QueueKind::lock && has_key_below(root_of(one) + "c/") &&
        has_key_below(root_of(one) + "m/")) {
      one.kind = QueueKind::election;
    }
  }
}

}  // namespace

Result<LockList> list_locks(Store& store, const std::string& prefix) {
  for (int attempt = 1;; ++attempt) {
    ContenderScan scan(store);
    if (const Result<void> scanned = scan.scan(prefix); !scanned) {
      if (scanned.error().code == Errc::compacted && attempt < kListAttempts) continue;
      return scanned.error();
    }
    LockList list{.revision = scan.revision(), .queues = {}};
    list.queues.reserve(scan.queues().size());
    for (auto& [name, read] : scan.queues()) {
      read.revision = list.revision;
      list.queues.push_back(listed_queue(name, read));
    }
    recognize_elections(store, list);
    std::ranges::sort(list.queues, [](const ListedQueue& left, const ListedQueue& right) {
      return std::tie(left.name, left.kind) < std::tie(right.name, right.kind);
    });
    return list;
  }
}

}  // namespace conclave
