#include "tests/bridges_sim/mirror_rig.h"

#include <algorithm>
#include <cerrno>
#include <memory>
#include <utility>
#include <variant>
#include <vector>

#include "conclave/base/os/file.h"
#include "conclave/mirror/cluster_target.h"
#include "conclave/mirror/directory_target.h"

namespace conclave::sim {
namespace {

using namespace std::chrono_literals;

std::size_t bytes_of(const Put& put) {
  return put.key.size() + put.value.size();
}
std::size_t bytes_of(const Txn& txn) {
  std::size_t bytes = 8;
  for (const Compare& compare : txn.compares) bytes += compare.key.size() + compare.value.size();
  for (const Op& op : txn.success) {
    if (const Put* put = std::get_if<Put>(&op)) bytes += bytes_of(*put);
  }
  return bytes;
}
std::size_t bytes_of(const GetResult& result) {
  std::size_t bytes = 0;
  for (const KeyValue& kv : result.kvs) bytes += kv.key.size() + kv.value.size();
  return bytes;
}

class RigLink final : public mirror::Link {
 public:
  RigLink(MirrorRig& rig, MirrorSide& side) : rig_(rig), side_(side) {}

  std::uint64_t cluster_id() override { return heard_; }
  Result<GetResult> get(const Get& get, Duration timeout) override {
    const Instant deadline = rig_.now() + timeout;
    if (!travel(0, deadline)) return silence(Errc::timed_out);
    Result<GetResult> got = side_.store.get(get);
    if (got && get.count_only) got->kvs.clear();
    const std::uint64_t id = side_.id;
    if (!travel(got ? bytes_of(*got) : 0, deadline)) return silence(Errc::timed_out);
    heard_ = id;
    return got;
  }
  Result<PutResult> put(const Put& put, Duration timeout) override {
    Txn txn;
    txn.success.emplace_back(put);
    const Result<TxnResult> done = write(txn, bytes_of(put), timeout);
    if (!done) return done.error();
    return PutResult{done->revision, {}};
  }
  Result<TxnResult> txn(const Txn& txn, Duration timeout) override {
    return write(txn, bytes_of(txn), timeout);
  }
  Result<Grant> grant(LeaseId id, Duration ttl, Duration timeout) override {
    if (!travel(0, rig_.now() + timeout)) return silence(Errc::unknown_outcome);
    if (rig_.now() < side_.full_until) return no_space();
    return side_.store.grant(ttl, id, rig_.now());
  }
  Result<Renewal> renew(LeaseId id, Duration timeout) override {
    if (!travel(0, rig_.now() + timeout)) return silence(Errc::timed_out);
    const Result<Duration> ttl = side_.store.renew(id, rig_.now());
    if (!ttl) return ttl.error();
    return Renewal{rig_.now(), *ttl};
  }
  // The tests give each lease its TTL in seconds as its id.
  Result<LeaseInfo> lease_info(LeaseId id, Duration timeout) override {
    if (!travel(0, rig_.now() + timeout)) return silence(Errc::timed_out);
    return LeaseInfo{std::chrono::seconds(id), std::chrono::seconds(id), {}};
  }

  void watch(const std::optional<Watch>& watch) override {
    watch_ = watch.value_or(Watch());
    watched_id_ = heard_;
  }
  // Like the client, it notices another store only by its id or by a lower revision.
  Result<WatchNotice> next(Duration timeout) override {
    const Instant deadline = rig_.now() + timeout;
    for (;; rig_.pause(std::min<Duration>(250ms, deadline - rig_.now()))) {
      const ModelStore& store = side_.store;
      if (rig_.now() >= side_.away_until) {
        if (side_.id != watched_id_ || store.revision() < watch_.start_revision - 1 ||
            watch_.start_revision < store.compact_revision()) {
          return WatchNotice{.kind = WatchNotice::Kind::compacted};
        }
        WatchNotice notice{.events = store.events(watch_, watch_.start_revision, store.revision())};
        watch_.start_revision = store.revision() + 1;
        for (Event& event : notice.events) {
          const auto before =
              store.get({.key = event.kv.key, .revision = event.kv.mod_revision - 1});
          if (before && !before->kvs.empty()) event.prev_kv = before->kvs.front();
        }
        if (!notice.events.empty()) return notice;
      }
      if (rig_.now() >= deadline || rig_.is_stopped()) return silence(Errc::timed_out);
    }
  }

 private:
  static Error no_space() {
    return {Errc::resource_exhausted, "mvcc: database space exceeded", ErrorReason::store_full};
  }
  Error silence(Errc code) { return {rig_.is_stopped() ? Errc::cancelled : code, "no answer"}; }

  // Returns whether the message arrives in time.
  bool travel(std::size_t bytes, Instant deadline) {
    const std::chrono::duration<double> sending(static_cast<double>(bytes) / side_.bytes_per_s);
    // What was sent takes its time on the link, also if nobody waits for it any more.
    busy_until_ = std::max(busy_until_, rig_.now()) + std::chrono::ceil<Duration>(sending);
    const Duration time = rig_.world.between(1ms, 30ms) + (busy_until_ - rig_.now());
    const bool is_lost =
        rig_.now() < side_.away_until || rig_.world.chance(side_.lost_of_1000, 1000);
    const bool arrives = !is_lost && rig_.now() + time <= deadline;
    side_.bytes += bytes;
    rig_.pause(arrives ? time : deadline - rig_.now());
    return arrives && !rig_.is_stopped();
  }

  Result<TxnResult> write(const Txn& txn, std::size_t bytes, Duration timeout) {
    const Instant deadline = rig_.now() + timeout;
    if (!travel(bytes, deadline)) return silence(Errc::unknown_outcome);
    if (bytes > side_.request_bytes_max)
      return Error{Errc::invalid_argument, "request is too large"};
    if (txn.success.size() > side_.operations_max) {
      return Error{Errc::invalid_argument, "too many operations in txn request",
                   ErrorReason::too_many_operations};
    }
    const auto is_put = [](const Op& op) { return std::holds_alternative<Put>(op); };
    if (rig_.now() < side_.full_until && std::ranges::any_of(txn.success, is_put))
      return no_space();
    const Texts before = rig_.on_write ? side_.texts() : Texts();
    Result<TxnResult> done = side_.store.txn(txn);
    if (rig_.on_write) rig_.on_write(before, side_.texts());
    if (!travel(0, deadline)) return silence(Errc::unknown_outcome);
    return done;
  }

  MirrorRig& rig_;
  MirrorSide& side_;
  std::uint64_t heard_ = 0;
  std::uint64_t watched_id_ = 0;
  Watch watch_{};
  Instant busy_until_{};
};

// Shows each write to the rig, and makes the disk full with the target.
class WatchedDirectory final : public mirror::MirrorTarget {
 public:
  WatchedDirectory(MirrorRig& rig, bool replaces)
      : rig_(rig), target_(rig, rig.directory, replaces) {}

  Result<mirror::MirrorState> open(const mirror::MirrorOrigin& origin) override {
    return target_.open(origin);
  }
  Result<mirror::CopiedKeys> list(const mirror::Progress& progress) override {
    return target_.list(progress);
  }
  Result<mirror::Written> write(std::span<const mirror::Change> changes,
                                const mirror::MirrorState& state) override {
    rig_.pause(20ms);
    if (rig_.now() < rig_.target.full_until) return errno_error("cannot write", ENOSPC);
    const Texts before = rig_.copy();
    Result<mirror::Written> written = target_.write(changes, state);
    if (rig_.on_write) rig_.on_write(before, rig_.copy());
    return written;
  }
  Result<void> check(bool counts) override { return target_.check(counts); }
  std::size_t changes_max() const override { return 3; }
  void settle(const std::string& name, const mirror::CopiedKey& copied) override {
    target_.settle(name, copied);
  }

 private:
  MirrorRig& rig_;
  mirror::DirectoryTarget target_;
};

}  // namespace

void MirrorSide::put(const std::string& name, const std::string& value, LeaseId lease) {
  Txn txn;
  txn.success.emplace_back(Put{.key = "p/" + name, .value = value, .lease = lease});
  store.txn(txn).value();
}

void MirrorSide::erase(const std::string& name) {
  Txn txn;
  txn.success.emplace_back(Delete{.key = "p/" + name});
  store.txn(txn).value();
}

void MirrorSide::advance(int revisions) {
  Txn txn;
  txn.success.emplace_back(Put{.key = "other"});
  for (int i = 0; i < revisions; ++i) store.txn(txn).value();
}

Texts MirrorSide::texts() const {
  Texts texts;
  for (const auto& [key, kv] : store.keys()) {
    if (key.starts_with("p/")) texts[key.substr(2)] = kv.value;
  }
  return texts;
}

MirrorRig::MirrorRig(std::uint64_t seed) : world(seed) {
  expire_leases();
}

void MirrorRig::expire_leases() {
  for (const auto& [id, expires_at] : std::map(target.store.leases())) {
    if (expires_at <= world.now()) target.store.revoke(id).value();
  }
  world.after(1s, [this] { expire_leases(); });
}

void MirrorRig::pass(Duration time) {
  const Instant end = world.now() + time;
  while (world.step(end)) continue;
}

Texts MirrorRig::copy() const {
  if (directory.empty()) return target.texts();
  Texts texts;
  std::error_code absent;
  for (const auto& entry : std::filesystem::directory_iterator(directory, absent)) {
    const std::string name = entry.path().filename();
    if (!name.starts_with('%')) texts[name] = read_file(entry.path()).value();
  }
  return texts;
}

Result<void> MirrorRig::run(Duration time, bool once, bool replaces) {
  signal_at_ = world.now() + time;
  RigLink from(*this, source);
  RigLink to(*this, target);
  mirror::Peer source_peer(from, *this, {"the source", "p/", 5s, once});
  mirror::Peer target_peer(to, *this, {"--to", "p/", 5s, once});
  mirror::ClusterTarget cluster(target_peer, source_peer,
                                {"p/", replaces, !once, world.random().below(1ULL << 62) + 1});
  WatchedDirectory files(*this, replaces);
  mirror::MirrorTarget* const chosen =
      directory.empty() ? static_cast<mirror::MirrorTarget*>(&cluster) : &files;
  mirror::Copier copier(source_peer, *chosen, {"p/", once, replaces});
  source_peer.while_waiting = [chosen] { chosen->keep_leases(); };
  target_peer.while_waiting = [&copier] { copier.drop_watch(); };
  Result<void> ended = copier.run();
  if (!ended && ended.error().code == Errc::cancelled) return {};
  if (!ended) warn("Error: " + ended.error().message);
  return ended;
}

}  // namespace conclave::sim
