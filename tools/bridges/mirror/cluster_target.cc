#include <algorithm>
#include <bit>
#include <chrono>
#include <map>
#include <set>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "conclave/base/bytes.h"
#include "conclave/base/text/format.h"
#include "conclave/machine/actions.h"
#include "conclave/mirror/rules.h"
#include "conclave/mirror/target.h"
#include "conclave/session/key_part.h"
#include "conclave/session/key_roots.h"

namespace conclave::mirror {
namespace {

// Time for a mirror's nonce to travel a cycle of three clusters. Each mirror polls once a second.
constexpr Duration kNonceRoundTrip = std::chrono::seconds(4);
// The minimum TTL of copied leases, which leaves time to restart a mirror before they expire.
constexpr std::chrono::seconds kShortestTtl(60);
// The lower half of a lease's id is its TTL in seconds.
constexpr LeaseId kTtlBits = 0xffff'ffff;

bool overlap(std::string_view one, std::string_view other) {
  return one.starts_with(other) || other.starts_with(one);
}

// The mirror's transactions are well-formed, so invalid_argument means a limit of the target.
bool exceeds_limit(const Error& error) {
  return error.code == Errc::invalid_argument;
}

class ClusterTarget final : public MirrorTarget {
 public:
  ClusterTarget(Link& link, Cluster& source, const Options& options, std::uint64_t nonce)
      : target_(link, source.process(), "--to", options.dest_prefix, options),
        source_(source),
        options_(options),
        nonce_(nonce) {
    // The source's events must not pile up while the target does not answer.
    target_.while_waiting = [&source] { source.link().stop_watch(); };
  }

  // Fits into one transaction with etcd's default limit, and leaves room for the state key.
  std::size_t changes_max() const override { return 100; }
  bool has_leases() const override { return true; }
  std::int64_t listed_at() const override { return listed_at_; }

  Result<MirrorState> open(const MirrorOrigin& origin) override {
    Result<MirrorState> state = initial_state(origin);
    if (!state) return state;
    // This write changes the state key, which fences off any earlier mirror.
    Result<void> taken = commit(*state);
    if (taken) {
      was_open_ = true;
      taken = wait_for_own_nonce();
    }
    if (!taken) return taken.error();
    return state;
  }

  Result<CopiedKeys> list(const Progress& progress) override {
    listed_at_ = stored_at_;
    CopiedKeys copy;
    Get range = read_prefix(options_.dest_prefix);
    const Result<void> read = read_pages(target_, range, false, progress, [&](const KeyValue& kv) {
      if (!is_copied(kv.key)) return;
      Author author = kv.mod_revision > found_at_ ? Author::other : Author::unknown;
      if (!state_.own_sum) {
        author = kv.mod_revision <= state_.written_at ? Author::probably_mirror : Author::other;
      }
      const CopiedKey copied = copied_key_of(kv, author);
      if (copied.is_leased && copied.author == Author::mirror)
        renewals_.emplace(kv.lease, Instant());
      copy.emplace(kv.key.substr(options_.dest_prefix.size()), copied);
    });
    if (!read) return read.error();
    keys_ = std::ssize(copy);
    return copy;
  }

  Result<WriteResult> write(std::span<const Change> changes, const MirrorState& wanted) override {
    MirrorState state = wanted;
    if (state.foreign_list) {
      if (Result<void> listed = store_foreign_list(state.foreign_list); !listed)
        return listed.error();
    }
    if (state.foreign_list && state.foreign_list != state_.foreign_list) {
      state.foreign_list.reset();
      state.listed_at = 0;
    }
    state.foreign_list_digest = state.foreign_list ? state_.foreign_list_digest : 0;
    Result<WriteResult> written = write_together(changes, state);
    if (!written && exceeds_limit(written.error()) && changes.size() == 1) {
      written = write_alone(changes.front(), state);
    }
    if (written && written->outcome == WriteResult::Outcome::done) {
      for (const Change& change : changes) {
        keys_ += (change.value ? 1 : 0) - (change.expected ? 1 : 0);
      }
      if (has_list_ && !state.foreign_list) remove_foreign_list();
    }
    if (written || changes.empty()) return written;
    const Error& error = written.error();
    if (error.code == Errc::not_found) {
      // A lease has expired. The next attempt grants it again.
      renewals_.clear();
      return Error{Errc::mismatch, "a lease of the copy has expired"};
    }
    if (!exceeds_limit(error)) return written;
    const bool too_many = error.reason == ErrorReason::too_many_operations;
    return WriteResult{too_many ? WriteResult::Outcome::too_many : WriteResult::Outcome::too_large};
  }

  Result<void> check(bool counts) override {
    const Result<GetResult> got = target_.get({.key = state_key_});
    if (!got) return got.error();
    if (got->kvs.empty() || got->kvs.front().value != stored_) return ownership_error(got->kvs);
    if (!counts) return {};
    const Result<std::int64_t> keys = count_keys();
    if (!keys) return keys.error();
    if (*keys == keys_) return {};
    return Error{Errc::mismatch, formatted("--to has {} keys instead of {}", *keys, keys_)};
  }

  // Detects a cycle by nonces. Cluster ids are unreliable, because two clusters may share an id. A
  // stored state alone proves nothing either, because its mirror may have exited long ago.
  Result<void> check_cycle() override {
    const Result<std::vector<MirrorState>> states = upstream_states();
    if (!states) return states.error();
    const bool is_same_cluster = std::ranges::any_of(
        *states, [this](const MirrorState& state) { return state.nonce() == nonce_; });
    if (!options_.once) upstream_ = upstream_of(*states);
    if (!is_same_cluster && !upstream_.contains(nonce_)) {
      return publishes_upstream_ && upstream_ != state_.upstream ? commit(state_) : Result<void>();
    }
    if (is_same_cluster || (is_first_mirror_ && !publishes_upstream_)) {
      // Delete our state, or a later mirror would mistake the target's keys for a copy.
      Txn forget;
      forget.compares.push_back(value_is(state_key_, stored_.value_or("")));
      forget.success.emplace_back(Delete{.key = state_key_});
      static_cast<void>(target_.link().txn(forget, target_.timeout()));
    }
    if (is_same_cluster) {
      return Error{Errc::invalid_argument,
                   "--to is the same cluster, and the copy would be copied again: choose another "
                   "--dest-prefix"};
    }
    return Error{Errc::refused,
                 "another mirror copies these keys from --to back to the source, so they would go "
                 "round for ever: stop that one first, or choose another --dest-prefix"};
  }

  void renew_leases() override {
    const Instant now = target_.process().now();
    for (auto lease = renewals_.begin(); lease != renewals_.end();) {
      if (lease->second <= now) {
        const Result<Renewal> renewed = target_.link().renew(lease->first, target_.timeout());
        if (!renewed && renewed.error().code == Errc::not_found) {
          lease = renewals_.erase(lease);
          continue;
        }
        lease->second = now + Duration(std::chrono::seconds(lease->first & kTtlBits)) / 6;
        if (!renewed) return;
      }
      ++lease;
    }
  }

 private:
  Result<MirrorState> initial_state(const MirrorOrigin& origin) {
    const Result<GetResult> got = target_.get({.key = state_key_});
    if (!got) return got.error();
    if (was_open_ && ownership_error(got->kvs).code == Errc::refused)
      return ownership_error(got->kvs);
    MirrorState state = state_;
    state.listed_at = 0;  // a target that has lost the state may use its revisions again
    state.foreign_list_digest = 0;
    offered_.reset();
    stored_.reset();
    found_at_ = got->kvs.empty() ? got->revision : got->kvs.front().mod_revision;
    if (!got->kvs.empty()) {
      stored_ = got->kvs.front().value;
      state = MirrorState::decode(got->kvs.front().value);
      if (!state.own_sum && state.written_at == 0) state.written_at = got->kvs.front().mod_revision;
      if (Result<void> read = read_foreign_list(state); !read) return read.error();
    }
    const std::string where =
        options_.dest_prefix.empty() ? "--to" : "--to, below " + options_.dest_prefix + ",";
    constexpr char kWayOn[] = "; choose another --dest-prefix, or remove them with --replace";
    const std::optional<std::string> other = state.other_than(origin);
    if (other && !options_.replaces) {
      return Error{Errc::refused, formatted("{} has keys that are {}{}", where, *other, kWayOn)};
    }
    if (!was_open_) is_first_mirror_ = !stored_;
    if (!stored_ && !was_open_ && !options_.replaces) {
      const Result<std::int64_t> keys = count_keys();
      if (!keys) return keys.error();
      if (*keys > 0) {
        return Error{Errc::refused, formatted("{} has {}{} that no mirror has written{}", where,
                                              *keys, *keys == 1 ? " key" : " keys", kWayOn)};
      }
    }
    if (other || (!stored_ && !was_open_)) state = {.own_sum = 0};
    state.origin = origin;
    return state;
  }

  Result<void> read_foreign_list(MirrorState& state) {
    if (state.foreign_list_digest == 0) return {};
    const Result<GetResult> got = target_.get({.key = list_key_}, Cluster::Size::large);
    if (!got && got.error().reason != ErrorReason::missing_right) return got.error();
    has_list_ = got && !got->kvs.empty();
    if (has_list_ && digest_of(got->kvs.front().value) == state.foreign_list_digest) {
      state.foreign_list = std::make_shared<std::set<Digest>>(digests_in(got->kvs.front().value));
    } else {
      state.foreign_list_digest = 0;
      state.listed_at = 0;
    }
    return {};
  }

  // Stores the list of keys that others wrote. The list is committed with the previous state, which
  // stays valid, so that it takes no room in the transaction that writes the changes.
  Result<void> store_foreign_list(const std::shared_ptr<const std::set<Digest>>& foreign) {
    if (foreign == offered_) return {};
    const std::string text = text_of_digests(*foreign);
    MirrorState state = state_;
    state.foreign_list = foreign;
    state.foreign_list_digest = digest_of(text);
    if (state.foreign_list_digest != state_.foreign_list_digest) {
      Txn txn;
      txn.success.emplace_back(Put{.key = list_key_, .value = text});
      const auto stored = commit(std::move(txn), state);
      if (!stored) {
        const Errc code = stored.error().code;
        // etcd refuses a request far above its limit with resource_exhausted.
        const bool is_refused =
            exceeds_limit(stored.error()) || stored.error().reason == ErrorReason::missing_right ||
            (code == Errc::resource_exhausted && !machine::is_store_full(stored.error()));
        if (!is_refused) return stored.error();
        offered_ = foreign;
        return {};
      }
    }
    has_list_ = true;
    state_.foreign_list = offered_ = foreign;
    return {};
  }

  // A failure is harmless, because the stored state no longer refers to the list.
  void remove_foreign_list() {
    Txn txn;
    txn.success.emplace_back(Delete{.key = list_key_});
    has_list_ = !commit(std::move(txn), state_);
  }

  // If a new mirror completes a cycle, the new mirror must exit, and not an older mirror. So wait
  // until our nonce could have come back, before copying keys or forwarding other mirrors' nonces.
  Result<void> wait_for_own_nonce() {
    Process& process = source_.process();
    const Instant end = process.now() + kNonceRoundTrip;
    Result<void> good = check_cycle();
    while (good && !publishes_upstream_ && !upstream_.empty() && process.now() < end) {
      process.pause(std::chrono::milliseconds(200));
      good = check_cycle();
    }
    publishes_upstream_ = true;
    return good;
  }

  // The states of the mirrors that write to the source's prefix.
  Result<std::vector<MirrorState>> upstream_states() {
    Result<GetResult> got = GetResult();
    const std::string& prefix = options_.prefix;
    if (may_read_states_) {
      got = source_.get({.key = std::string(roots::kMirrors), .range_end = foreign_lists_prefix()});
      may_read_states_ = got || got.error().reason != ErrorReason::missing_right;
    }
    if (!may_read_states_) {
      // Without permission to list the states, read only our own state, and only at startup.
      if (publishes_upstream_ || !overlap(prefix, options_.dest_prefix))
        return std::vector<MirrorState>();
      got = source_.get({.key = state_key_});
      if (!got && got.error().reason == ErrorReason::missing_right) got = GetResult();
    }
    if (!got) return got.error();
    std::vector<MirrorState> states;
    for (const KeyValue& kv : got->kvs) {
      const std::string fed = session::decode_part(kv.key.substr(roots::kMirrors.size()));
      if (overlap(fed, prefix)) states.push_back(MirrorState::decode(kv.value));
    }
    return states;
  }

  // Counts the keys in the copy, excluding the mirrors' state keys.
  Result<std::int64_t> count_keys() {
    Txn counts;
    for (const std::string& prefix : {options_.dest_prefix, std::string(roots::kMirrors)}) {
      Get range = read_prefix(prefix);
      range.count_only = true;
      counts.success.emplace_back(std::move(range));
      if (!roots::kMirrors.starts_with(options_.dest_prefix)) break;
    }
    const Result<TxnResult> got = target_.txn(counts, Cluster::Size::large);
    if (!got) return got.error();
    const auto count = [&got](std::size_t i) { return std::get<GetResult>(got->results[i]).count; };
    return count(0) - (got->results.size() > 1 ? count(1) : 0);
  }

  CopiedKey copied_key_of(const KeyValue& kv, Author author) const {
    if (kv.lease != 0) {
      const bool is_ours = (kv.lease & ~kTtlBits) == (lease_for(kShortestTtl) & ~kTtlBits);
      if (!is_ours) author = Author::other;
      if (is_ours && author != Author::other) author = Author::mirror;
    }
    return {digest_of(kv.value), kv.mod_revision, author, kv.lease != 0};
  }

  Error ownership_error(const std::vector<KeyValue>& state) const {
    if (state.empty()) return {Errc::mismatch, "--to has lost the copy"};
    const bool is_later = state.front().mod_revision > stored_at_;
    if (is_later && MirrorState::decode(state.front().value).nonce() != nonce_) {
      return {Errc::refused, "another mirror writes to the same keys now"};
    }
    return {Errc::mismatch, "--to has gone back to an earlier copy"};
  }

  // Commits `txn` together with the state, and returns the revision. Returns nullopt if one of the
  // compares in `txn` fails.
  Result<std::optional<std::int64_t>> commit(Txn txn, MirrorState state) {
    state.writer = hex(nonce_) + "-" + std::to_string(++transactions_);
    state.follows = !options_.once;
    state.upstream = publishes_upstream_ ? upstream_ : std::set<std::uint64_t>();
    const std::string text = state.encode();
    const Cluster::Size size = txn.success.empty() ? Cluster::Size::small : Cluster::Size::large;
    txn.compares.push_back(stored_ ? value_is(state_key_, *stored_) : absent(state_key_));
    txn.success.emplace_back(Put{.key = state_key_, .value = text});
    txn.failure.emplace_back(Get{.key = state_key_});
    const Result<TxnResult> response = target_.txn(txn, size);
    if (!response) return response.error();
    std::int64_t revision = response->revision;
    if (!response->succeeded) {
      const std::vector<KeyValue>& present = std::get<GetResult>(response->results.at(0)).kvs;
      if (present.empty()) return ownership_error(present);
      if (present.front().value == stored_) return std::optional<std::int64_t>();
      if (present.front().value != text) {
        // We are still taking over, and the previous mirror has just written its state again.
        if (!was_open_) return Error{Errc::mismatch, ""};
        return ownership_error(present);
      }
      // An earlier attempt succeeded, but its response was lost.
      revision = present.front().mod_revision;
    }
    stored_ = text;
    stored_at_ = revision;
    state_ = std::move(state);
    return std::optional(revision);
  }

  Result<void> commit(const MirrorState& state) {
    const auto done = commit({}, state);
    return done ? Result<void>() : done.error();
  }

  Result<Txn> txn_of(std::span<const Change> changes) {
    Txn txn;
    for (const Change& change : changes) {
      const std::string key = options_.dest_prefix + change.name;
      txn.compares.push_back(modified_at(key, change.expected ? change.expected->revision : 0));
      if (!change.value) {
        txn.success.emplace_back(Delete{.key = key});
        continue;
      }
      const LeaseId lease = change.ttl.count() == 0 ? 0 : lease_for(change.ttl);
      if (lease != 0 && !renewals_.contains(lease)) {
        if (Result<void> granted = grant(lease); !granted) return granted.error();
      }
      txn.success.emplace_back(Put{.key = key, .value = *change.value, .lease = lease});
    }
    return txn;
  }

  Result<WriteResult> write_together(std::span<const Change> changes, const MirrorState& state) {
    Result<Txn> txn = txn_of(changes);
    if (!txn) return txn.error();
    const auto done = commit(std::move(*txn), state);
    if (!done) return done.error();
    const std::optional<std::int64_t> revision = *done;
    if (!revision) return reread(changes);
    return WriteResult{.revision = *revision};
  }

  // Writes a key that fills a whole request, and then the state. If the mirror exits between the
  // two writes, the next mirror finds that the key already equals the source's key.
  Result<WriteResult> write_alone(const Change& change, const MirrorState& state) {
    const Result<Txn> txn = txn_of({&change, 1});
    if (!txn) return txn.error();
    if (Result<void> ours = check(false); !ours) return ours.error();
    const Result<TxnResult> response = target_.txn(*txn, Cluster::Size::large);
    WriteResult written;
    if (response) {
      // If an earlier attempt succeeded, the reread finds that the key equals the source's key.
      if (!response->succeeded) return reread({&change, 1});
      written.revision = response->revision;
    } else {
      if (!exceeds_limit(response.error()) || !change.value) return response.error();
      // The compare makes the request too large. Send a plain put, as the source accepted one.
      Result<WriteResult> seen = reread({&change, 1});
      if (!seen || !seen->found.empty()) return seen;
      const Result<PutResult> put = target_.call(Cluster::Size::large, [&](Duration timeout) {
        return target_.link().put(std::get<Put>(txn->success.front()), timeout);
      });
      if (!put) return put.error();
      written.revision = put->revision;
    }
    if (Result<void> stored = commit(state); !stored) return stored.error();
    return written;
  }

  Result<WriteResult> reread(std::span<const Change> changes) {
    WriteResult written{WriteResult::Outcome::unexpected};
    for (const Change& change : changes) {
      const auto got =
          target_.get({.key = options_.dest_prefix + change.name}, Cluster::Size::large);
      if (!got) return got.error();
      const std::int64_t revision = got->kvs.empty() ? 0 : got->kvs.front().mod_revision;
      if (revision == (change.expected ? change.expected->revision : 0)) continue;
      std::optional<CopiedKey>& found = written.found[change.name];
      if (revision != 0) found = copied_key_of(got->kvs.front(), Author::other);
      keys_ += (found ? 1 : 0) - (change.expected ? 1 : 0);
    }
    return written;
  }

  LeaseId lease_for(std::chrono::seconds ttl) const {
    auto seconds = static_cast<std::uint64_t>(std::min<std::int64_t>(
        (options_.once ? ttl : std::max(ttl, kShortestTtl)).count(), 1 << 30));
    // Rounds up by a sixteenth at most, so that there are few leases however many TTLs there are.
    const std::uint64_t step = std::max<std::uint64_t>(std::bit_floor(seconds) / 16, 1);
    seconds = (seconds + step - 1) / step * step;
    return static_cast<LeaseId>(digest_of(options_.key_namespace + state_key_) >> 33 << 32 |
                                seconds);
  }

  Result<void> grant(LeaseId lease) {
    const Result<Grant> granted = target_.call(Cluster::Size::small, [&](Duration timeout) {
      return target_.link().grant(lease, std::chrono::seconds(lease & kTtlBits), timeout);
    });
    if (!granted && granted.error().reason != ErrorReason::lease_exists) {
      return granted.error();
    }
    renewals_[lease] = Instant();
    renew_leases();
    return {};
  }

  Cluster target_;
  Cluster& source_;
  const Options options_;
  const std::uint64_t nonce_;
  const std::string state_key_ =
      std::string(roots::kMirrors) + session::encode_part(options_.dest_prefix);
  // The key of MirrorState::foreign_list.
  const std::string list_key_ = foreign_lists_prefix() + session::encode_part(options_.dest_prefix);
  std::shared_ptr<const std::set<Digest>> offered_{};  // the last list sent, even if refused
  bool has_list_ = false;                              // list_key_ may exist
  std::optional<std::string> stored_{};                // the value of the state key
  std::int64_t stored_at_ = 0;                         // the state key's revision
  std::int64_t found_at_ = 0;  // the state key's revision before open(); others made later writes
  std::int64_t listed_at_ = 0;
  MirrorState state_{};
  bool was_open_ = false;
  bool is_first_mirror_ = false;  // there was no state before this one
  std::int64_t transactions_ = 0;
  std::int64_t keys_ = 0;  // the number of keys that the copy should have
  std::map<LeaseId, Instant> renewals_{};
  bool may_read_states_ = true;  // whether we may list all mirror states in the source
  std::set<std::uint64_t> upstream_{};
  bool publishes_upstream_ = false;
};

}  // namespace

std::unique_ptr<MirrorTarget> make_cluster_target(Link& link, Cluster& source,
                                                  const Options& options, std::uint64_t nonce) {
  return std::make_unique<ClusterTarget>(link, source, options, nonce);
}

}  // namespace conclave::mirror
