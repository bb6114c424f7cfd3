#include "tests/sim/bridges/mirror_rig.h"

#include <algorithm>
#include <cerrno>
#include <memory>
#include <utility>
#include <variant>
#include <vector>

#include "conclave/base/os/file.h"
#include "conclave/mirror/target.h"

#include "tests/sim/recipes/store_faults.h"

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
    Result<GetResult> got = side_.store().get(get);
    if (got && get.count_only) got->kvs.clear();
    const std::uint64_t id = side_.server.identity().cluster_id;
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
    return side_.server.grant(ttl, id);
  }
  Result<Renewal> renew(LeaseId id, Duration timeout) override {
    if (!travel(0, rig_.now() + timeout)) return silence(Errc::timed_out);
    const Result<Duration> ttl = side_.store().renew(id, rig_.now());
    if (!ttl) return ttl.error();
    return Renewal{rig_.now(), *ttl};
  }
  // The tests give each lease its TTL in seconds as its id.
  Result<LeaseInfo> lease_info(LeaseId id, Duration timeout) override {
    if (!travel(0, rig_.now() + timeout)) return silence(Errc::timed_out);
    return LeaseInfo{std::chrono::seconds(id), std::chrono::seconds(id), {}};
  }

  void stop_watch() override { watch_.reset(); }
  // Like the client, it notices another store only by its id or by a lower revision.
  Result<WatchNotice> next(const Watch& from, Duration timeout) override {
    if (!watch_) watched_id_ = heard_;
    Watch& watch = watch_ ? *watch_ : watch_.emplace(from);
    const Instant deadline = rig_.now() + timeout;
    for (;; rig_.pause(std::min<Duration>(250ms, deadline - rig_.now()))) {
      const ModelStore& store = side_.store();
      if (!side_.server.away()) {
        if (side_.server.identity().cluster_id != watched_id_ ||
            store.revision() < watch.start_revision - 1 ||
            watch.start_revision < store.compact_revision()) {
          return WatchNotice{.kind = WatchNotice::Kind::compacted};
        }
        WatchNotice notice{.events = store.events(watch, watch.start_revision, store.revision())};
        watch.start_revision = store.revision() + 1;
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
  Error silence(Errc code) { return {rig_.is_stopped() ? Errc::cancelled : code, "no answer"}; }

  // Returns whether the message arrives in time.
  bool travel(std::size_t bytes, Instant deadline) {
    const std::chrono::duration<double> sending(static_cast<double>(bytes) / side_.bytes_per_s);
    // What was sent takes its time on the link, also if nobody waits for it any more.
    busy_until_ = std::max(busy_until_, rig_.now()) + std::chrono::ceil<Duration>(sending);
    const Duration time = rig_.world.between(1ms, 30ms) + (busy_until_ - rig_.now());
    const bool is_lost = side_.server.away() || rig_.world.chance(side_.lost_of_1000, 1000);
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
    const Texts before = rig_.on_write ? side_.texts() : Texts();
    Result<TxnResult> done = side_.store().txn(txn);
    if (rig_.on_write) rig_.on_write(before, side_.texts());
    if (!travel(0, deadline)) return silence(Errc::unknown_outcome);
    return done;
  }

  MirrorRig& rig_;
  MirrorSide& side_;
  std::uint64_t heard_ = 0;
  std::uint64_t watched_id_ = 0;
  std::optional<Watch> watch_{};
  Instant busy_until_{};
};

// Shows each write to the rig, and makes the disk full with the target.
class WatchedDirectory final : public mirror::MirrorTarget {
 public:
  WatchedDirectory(MirrorRig& rig, bool replaces)
      : rig_(rig), target_(make_directory_target(rig, rig.directory, replaces)) {}

  Result<mirror::MirrorState> open(const mirror::MirrorOrigin& origin) override {
    return target_->open(origin);
  }
  Result<mirror::CopiedKeys> list(const mirror::Progress& progress) override {
    return target_->list(progress);
  }
  Result<mirror::WriteResult> write(std::span<const mirror::Change> changes,
                                    const mirror::MirrorState& state) override {
    rig_.pause(20ms);
    if (rig_.target.is_full()) return errno_error("cannot write", ENOSPC);
    const Texts before = rig_.copy();
    Result<mirror::WriteResult> written = target_->write(changes, state);
    if (rig_.on_write) rig_.on_write(before, rig_.copy());
    return written;
  }
  Result<void> check(bool counts) override { return target_->check(counts); }
  std::size_t changes_max() const override { return 3; }
  void set_author(const std::string& name, const mirror::CopiedKey& copied) override {
    target_->set_author(name, copied);
  }

 private:
  MirrorRig& rig_;
  std::unique_ptr<mirror::MirrorTarget> target_;
};

}  // namespace

void MirrorSide::fill(Duration length) {
  full_until = std::max(full_until, server.world().now() + length);
  fill_store(server, length);
}

void MirrorSide::put(const std::string& name, const std::string& value, LeaseId lease) {
  Txn txn;
  txn.success.emplace_back(Put{.key = "p/" + name, .value = value, .lease = lease});
  store().txn(txn).value();
}

void MirrorSide::erase(const std::string& name) {
  Txn txn;
  txn.success.emplace_back(Delete{.key = "p/" + name});
  store().txn(txn).value();
}

void MirrorSide::advance(int revisions) {
  Txn txn;
  txn.success.emplace_back(Put{.key = "other"});
  for (int i = 0; i < revisions; ++i) store().txn(txn).value();
}

Texts MirrorSide::texts() const {
  Texts texts;
  for (const auto& [key, kv] : store().keys()) {
    if (key.starts_with("p/")) texts[key.substr(2)] = kv.value;
  }
  return texts;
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
  const mirror::Options options{
      .prefix = prefix, .dest_prefix = dest_prefix, .once = once, .replaces = replaces};
  mirror::Cluster cluster(from, *this, "the source", options.prefix, options);
  const auto destination = directory.empty()
                               ? make_cluster_target(to, cluster, options, below(1ULL << 62) + 1)
                               : std::make_unique<WatchedDirectory>(*this, replaces);
  Result<void> ended = mirror::Copier(cluster, *destination, options).run();
  if (!ended && ended.error().code == Errc::cancelled) return {};
  if (!ended) warn("Error: " + ended.error().message);
  return ended;
}

}  // namespace conclave::sim
