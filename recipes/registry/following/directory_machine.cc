#include "conclave/registry/following/directory_machine.h"

#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/registry/planted_bugs.h"

namespace conclave::registry {
namespace {

constexpr Duration kProbeInterval = std::chrono::seconds(5);
constexpr Duration kProbeRetry = std::chrono::seconds(1);
// The machine assumes an outage if the store was silent for kAbsence despite the probes. Leases of
// live instances may expire soon after, so it keeps instances that vanish within the next kDoubt.
constexpr Duration kAbsence = std::chrono::seconds(8);
constexpr Duration kDoubt = std::chrono::seconds(10);
// The number of keys in one read of the range.
constexpr std::int64_t kPageSize = 1000;
// A count walks all keys in the store. A range with n times this many is counted in every n-th
// probe, unless there is a reason to distrust the watch.
constexpr std::int64_t kKeysPerProbe = 10'000;
// The pause after a view for each part of DirectoryState::view_cost(), so that making views takes a
// small share of the time, however large they are.
constexpr Duration kPausePerCost = std::chrono::microseconds(1);

machine::MirrorOptions range_of(const std::string& prefix,
                                const std::optional<DirectoryCopy>& copy) {
  machine::MirrorOptions options;
  options.key = prefix;
  options.range_end = prefix_end(prefix);
  options.page_size = kPageSize;
  if (copy && copy->revision > 0) {
    options.after = copy->revision;
    options.known_keys = static_cast<std::int64_t>(copy->kvs.size());
    if (!CONCLAVE_PLANTED(trust_old_copy)) options.cluster_id = copy->cluster_id;
  }
  return options;
}

}  // namespace

DirectoryMachine::DirectoryMachine(DirectoryConfig config, std::optional<DirectoryCopy> copy,
                                   bool recent)
    : config_(std::move(config)),
      prefix_(config_.service.empty() ? registry_prefix() : service_prefix(config_.service)),
      state_(config_.keep, config_.selector),
      begun_with_copy_(copy.has_value()),
      copy_recent_(recent),
      state_cluster_id_(copy ? copy->cluster_id : 0),
      mirror_(range_of(prefix_, copy)) {
  if (copy) state_.load(Instant::min(), copy->revision, copy->kvs);
}

void DirectoryMachine::start(Instant now) {
  started_at_ = now;
  if (begun_with_copy_) publish(now);
  mirror_.start(now);
  follow_mirror(now);
}

void DirectoryMachine::on_cluster(Instant now, std::uint64_t cluster_id) {
  if (cluster_id != 0) cluster_id_ = cluster_id;
  mirror_.on_cluster(now, cluster_id);
  follow_mirror(now);
}

void DirectoryMachine::on_get(Instant now, std::uint64_t request, const Result<GetResult>& answer) {
  if (answer) heard(now);
  // On any other error the mirror either recovers or reports MirrorFailed.
  if (!answer && machine::is_transient(answer.error().code)) problem_ = answer.error();
  mirror_.on_get(now, request, answer);
  follow_mirror(now);
}

void DirectoryMachine::on_watch(Instant now, const WatchNotice& notice) {
  if (notice.kind != WatchNotice::Kind::failed) heard(now);
  mirror_.on_watch(now, notice);
  follow_mirror(now);
}

void DirectoryMachine::heard(Instant now) {
  if (heard_at_ != Instant::min() && now > heard_at_ + kAbsence) state_.doubt_until(now + kDoubt);
  if (problem_) probes_until_count_ = 0;
  heard_at_ = now;
  problem_.reset();
}

// Whether instances that `loaded` lacks may be alive all the same. A directory that was following
// the store cannot tell a restore with higher revisions from a compaction, so it assumes a restore.
// For a copy, a compaction while the process was not running is the usual thing.
bool DirectoryMachine::distrusts(Instant now, const machine::Loaded& loaded) const {
  if (CONCLAVE_PLANTED(believe_restore)) return false;
  if (live_) return true;
  if (!begun_with_copy_) return false;
  const bool was_away = now > started_at_ + kAbsence;
  const bool is_replaced = cluster_id_ != state_cluster_id_ || loaded.revision < state_.revision();
  return was_away || (copy_recent_ && is_replaced);
}

void DirectoryMachine::follow_mirror(Instant now) {
  machine::follow(mirror_, actions_, [&](auto& change) { take(now, change); });
  publish(now);
}

void DirectoryMachine::take(Instant now, const machine::Loaded& loaded) {
  if (!loaded.resumed) {
    if (live_) ++reloads_;
    if (distrusts(now, loaded)) {
      state_.doubt_until(now + kDoubt);
    } else if (!live_ && !copy_recent_) {
      state_ = DirectoryState(config_.keep, config_.selector);
    }
    state_.load(now, loaded.revision, loaded.kvs);
    state_cluster_id_ = cluster_id_;
  }
  backoff_.reset();
  suspected_.reset();
  // The first state from the store replaces that of the copy at once.
  if (!live_) published_at_ = Instant::min();
  live_ = true;
  if (probe_at_ == Instant::max()) probe_at_ = now + kProbeInterval;
}

void DirectoryMachine::take(Instant now, const machine::Advanced& advanced) {
  state_.apply(now, advanced.revision, advanced.events);
}

void DirectoryMachine::take(Instant now, const machine::MirrorFailed& failed) {
  problem_ = failed.error;
  restart_at_ = now + backoff_.next();
}

void DirectoryMachine::publish(Instant now) {
  state_.expire(now);
  publish_at_ = Instant::max();
  if (!state_.changed()) return;
  Duration pause = config_.publish_interval;
  if (pause > Duration(0)) {
    pause = std::max(pause, kPausePerCost * static_cast<Duration::rep>(state_.view_cost()));
  }
  if (published_at_ != Instant::min() && now < published_at_ + pause) {
    publish_at_ = published_at_ + pause;
    return;
  }
  // Publish nothing before the first read: an empty view would claim that no instances exist.
  if (!live_ && !begun_with_copy_) return;
  published_at_ = now;
  actions_.emplace_back(Published{state_.view()});
}

void DirectoryMachine::probe(Instant now) {
  probed_at_ = now;
  probe_at_ = Instant::max();
  Txn txn;
  probe_counts_ = --probes_until_count_ <= 0 || suspected_.has_value();
  txn.success.emplace_back(Get{
      .key = prefix_, .range_end = probe_counts_ ? prefix_end(prefix_) : "", .count_only = true});
  actions_.emplace_back(SendTxn{++probe_, std::move(txn), now + machine::kRequestTimeout});
}

void DirectoryMachine::on_txn(Instant now, std::uint64_t request, const Result<TxnResult>& answer) {
  if (request != probe_) return;
  if (!answer) {
    problem_ = answer.error();
    probe_at_ = now + kProbeRetry;
    return;
  }
  if (probe_counts_) probes_until_count_ = state_.key_count() / kKeysPerProbe;
  heard(std::max(heard_at_, probed_at_));
  probe_at_ = now + kProbeInterval;
  if (!probe_counts_) return;
  const auto count = std::get<GetResult>(answer->results.at(0)).count;
  if (count == state_.key_count()) {
    suspected_.reset();
  } else if (suspected_ == state_.revision()) {
    mirror_.reload(now);
    follow_mirror(now);
  } else {
    suspected_ = state_.revision();
  }
}

void DirectoryMachine::on_timer(Instant now) {
  if (now >= restart_at_) {
    restart_at_ = Instant::max();
    mirror_ = machine::Mirror(range_of(prefix_, std::nullopt));
    mirror_.on_cluster(now, cluster_id_);
    mirror_.start(now);
  }
  if (now >= probe_at_) probe(now);
  mirror_.on_timer(now);
  follow_mirror(now);
}

Instant DirectoryMachine::timer() const {
  return std::min({mirror_.timer(), restart_at_, probe_at_, publish_at_, state_.next_expiry()});
}

DirectoryCopy DirectoryMachine::copy() const {
  return {.prefix = prefix_,
          .cluster_id = state_cluster_id_,
          .revision = state_.revision(),
          .kvs = state_.sorted_keys()};
}

std::vector<DirectoryAction> DirectoryMachine::take_actions() {
  return std::exchange(actions_, {});
}

}  // namespace conclave::registry
