#include "conclave/cli/mirror/cluster_target.h"

#include <algorithm>
#include <cstddef>
#include <map>
#include <string_view>
#include <utility>
#include <variant>

#include "conclave/base/bytes.h"
#include "conclave/session/key_part.h"

namespace conclave::cli {
namespace {

constexpr std::int64_t kPageSize = 1000;
// The limits of one transaction, unless etcd is configured otherwise.
constexpr std::size_t kChangesMax = 100;
constexpr std::size_t kBytesMax = 1'500'000;
constexpr std::size_t kBytesBesides = 64;  // further bytes of a change

std::size_t bytes_of(const Op& change) {
  const auto* const put = std::get_if<Put>(&change);
  if (put != nullptr) return put->key.size() + put->value.size() + kBytesBesides;
  return std::get<Delete>(change).key.size() + kBytesBesides;
}

// How many of the changes go into one transaction, at least one.
std::size_t first_part(const std::vector<Op>& changes) {
  std::size_t count = 0;
  std::size_t bytes = kBytesBesides;
  while (count < std::min(changes.size(), kChangesMax)) {
    bytes += bytes_of(changes[count]);
    if (count > 0 && bytes > kBytesMax) break;
    ++count;
  }
  return count;
}

}  // namespace

ClusterTarget::ClusterTarget(Client client, Client& source, ClusterTargetOptions options)
    : client_(std::move(client)),
      source_(source),
      options_(std::move(options)),
      state_key_(kMirrorStates + session::encode_part(options_.prefix)),
      writer_(hex(options_.nonce)) {}

Result<GetResult> ClusterTarget::read(Get get, const std::stop_token& stop) {
  return patiently("--to", options_.patience, stop,
                   [&] { return client_.get(get, {.stop = stop}); });
}

Get ClusterTarget::whole_range() const {
  const std::string everything(1, '\0');
  const std::string& prefix = options_.prefix;
  return {.key = prefix.empty() ? everything : prefix,
          .range_end = prefix.empty() ? everything : prefix_end(prefix)};
}

Result<std::optional<MirrorPoint>> ClusterTarget::begin(const std::stop_token& stop) {
  const Result<GetResult> got = read({.key = state_key_}, stop);
  if (!got) return got.error();
  if (!got->kvs.empty()) state_ = got->kvs.front().value;
  if (Result<void> good = check_present(stop); !good) return good.error();
  MirrorState present = MirrorState::decode(state_.value_or(""));
  if (present.other_than(options_.origin)) present = {options_.origin};
  // This write changes the state key, which fences off any earlier mirror.
  Result<void> taken = commit({}, present.origin.cluster_id, present.revision, stop);
  if (taken) taken = check_source(stop);
  if (!taken) return taken.error();
  if (present.revision == 0) return std::optional<MirrorPoint>();
  const Result<std::int64_t> keys = count_copied(stop);
  if (!keys) return keys.error();
  return std::optional(MirrorPoint{present.origin.cluster_id, present.revision, *keys});
}

Result<void> ClusterTarget::check_present(const std::stop_token& stop) {
  if (options_.replaces) return {};
  const std::string where =
      options_.prefix.empty() ? "--to" : "--to, below " + options_.prefix + ",";
  constexpr char kWayOn[] = "; choose another --dest-prefix, or remove them with --replace";
  if (state_) {
    const auto other = MirrorState::decode(*state_).other_than(options_.origin);
    if (!other) return {};
    return Error{Errc::refused, where + " has keys that are " + *other + kWayOn};
  }
  const Result<std::int64_t> keys = count_copied(stop);
  if (!keys) return keys.error();
  if (*keys == 0) return {};
  return Error{Errc::refused, where + " has " + std::to_string(*keys) +
                                  (*keys == 1 ? " key" : " keys") + " that no mirror has written" +
                                  kWayOn};
}

Result<std::int64_t> ClusterTarget::count_copied(const std::stop_token& stop) {
  const Result<std::int64_t> keys = count(whole_range(), stop);
  if (!keys || !std::string_view(kMirrorStates).starts_with(options_.prefix)) return keys;
  const Result<std::int64_t> states =
      count({.key = kMirrorStates, .range_end = prefix_end(kMirrorStates)}, stop);
  return states ? Result<std::int64_t>(*keys - *states) : states.error();
}

Result<std::int64_t> ClusterTarget::count(Get range, const std::stop_token& stop) {
  range.count_only = true;
  const Result<GetResult> got = read(std::move(range), stop);
  return got ? Result<std::int64_t>(got->count) : got.error();
}

Result<void> ClusterTarget::check_source(const std::stop_token& stop) {
  const std::string source_prefix = options_.origin.prefix.value_or("");
  const bool overlap =
      options_.prefix.starts_with(source_prefix) || source_prefix.starts_with(options_.prefix);
  if (!overlap) return {};
  // Source and target are one cluster if the source has the state that this mirror just wrote.
  // Cluster ids cannot decide that, since different clusters may have the same id.
  const Result<GetResult> there = patiently("the store", options_.patience, stop, [&] {
    return source_.get(Get{.key = state_key_}, {.stop = stop});
  });
  if (!there) return there.error();
  if (there->kvs.empty() || there->kvs.front().value != *state_) return {};
  // Deletes the state key, or a later mirror would mistake the source's keys for a copy.
  Txn forget;
  forget.compares.push_back(value_is(state_key_, *state_));
  forget.success.emplace_back(Delete{.key = state_key_});
  static_cast<void>(client_.txn(std::move(forget), {.stop = stop}));
  return Error{Errc::invalid_argument,
               "--to is the same cluster, and the copy would be copied again: choose another "
               "--dest-prefix"};
}

Op ClusterTarget::change(const std::string& name, const std::optional<std::string>& value) const {
  if (value) return Put{.key = options_.prefix + name, .value = *value};
  return Delete{.key = options_.prefix + name};
}

Result<void> ClusterTarget::take(const MirrorStep& step, const std::stop_token& stop) {
  if (step.is_whole) return replace(step, stop);
  std::vector<Op> changes;
  for (const auto& [name, value] : step.changes) changes.push_back(change(name, value));
  return commit(std::move(changes), step.cluster_id, step.revision, stop);
}

Result<void> ClusterTarget::replace(const MirrorStep& step, const std::stop_token& stop) {
  auto missing = step.changes;
  std::vector<Op> changes;
  // Until the last transaction the target matches no revision of the source.
  const auto commit_some = [&](std::size_t changes_max) -> Result<void> {
    if (changes.size() < changes_max) return {};
    return commit(std::exchange(changes, {}), step.cluster_id, 0, stop);
  };
  Get page = whole_range();
  page.limit = kPageSize;
  for (bool more = true; more;) {
    const Result<GetResult> got = read(page, stop);
    if (!got) return got.error();
    for (const KeyValue& kv : got->kvs) {
      if (kv.key.starts_with(kMirrorStates)) continue;
      const std::string name = kv.key.substr(options_.prefix.size());
      const auto wanted = missing.find(name);
      const bool same = wanted != missing.end() && wanted->second == kv.value;
      if (!same) {
        changes.push_back(change(name, wanted == missing.end() ? std::nullopt : wanted->second));
      }
      if (wanted != missing.end()) missing.erase(wanted);
      if (Result<void> done = commit_some(kChangesMax); !done) return done;
    }
    more = got->more && !got->kvs.empty();
    if (more) page.key = got->kvs.back().key + '\0';
  }
  for (const auto& [name, value] : missing) {
    changes.push_back(change(name, value));
    if (Result<void> done = commit_some(kChangesMax); !done) return done;
  }
  return commit(std::move(changes), step.cluster_id, step.revision, stop);
}

Result<void> ClusterTarget::commit(std::vector<Op> changes, std::uint64_t cluster_id,
                                   std::int64_t revision, const std::stop_token& stop) {
  // A transaction of the source may be too large for one transaction of the target.
  for (std::size_t part = first_part(changes); part < changes.size(); part = first_part(changes)) {
    const auto rest = changes.begin() + static_cast<std::ptrdiff_t>(part);
    std::vector<Op> first(std::make_move_iterator(changes.begin()), std::make_move_iterator(rest));
    changes.erase(changes.begin(), rest);
    if (Result<void> done = commit(std::move(first), cluster_id, 0, stop); !done) return done;
  }
  const std::string state = MirrorState{.origin = {cluster_id, options_.origin.prefix},
                                        .revision = revision,
                                        .writer = writer_ + "-" + std::to_string(++written_)}
                                .encode();
  Txn txn;
  txn.compares.push_back(state_ ? value_is(state_key_, *state_) : absent(state_key_));
  txn.success = std::move(changes);
  txn.success.emplace_back(Put{.key = state_key_, .value = state});
  txn.failure.emplace_back(Get{.key = state_key_});
  const Result<TxnResult> answer =
      patiently("--to", options_.patience, stop, [&] { return client_.txn(txn, {.stop = stop}); });
  if (!answer) return answer.error();
  if (!answer->succeeded) {
    // Either an earlier attempt has succeeded and its answer was lost, or another mirror has
    // written.
    const auto& present = std::get<GetResult>(answer->results.at(0)).kvs;
    if (present.empty() || present.front().value != state) {
      return Error{Errc::refused, "another mirror writes to the same keys now"};
    }
  }
  state_ = state;
  return {};
}

}  // namespace conclave::cli
