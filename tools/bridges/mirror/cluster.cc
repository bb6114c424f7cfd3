#include "conclave/mirror/cluster.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "conclave/base/bytes.h"
#include "conclave/machine/actions.h"
#include "conclave/session/key_roots.h"

namespace conclave::mirror {
namespace {

constexpr Duration kPauseBetweenAttempts = std::chrono::milliseconds(500);
constexpr Duration kTimeoutMax = std::chrono::minutes(20);
constexpr Duration kSlowFor = std::chrono::minutes(30);
constexpr int kProbesMax = 24;

constexpr std::int64_t kFirstPageKeys = 4;
constexpr std::int64_t kPageKeysMax = 10'000;
constexpr double kPageBytes = 4e6;
constexpr Duration kPageTime = std::chrono::seconds(1);
// Rereading up to this many known keys is cheaper than sending another request.
constexpr int kGapKeysMax = 32;

std::int64_t next_limit(const GetResult& page, Duration time, Duration wanted_time) {
  double bytes = 1;
  for (const KeyValue& kv : page.kvs) bytes += static_cast<double>(kv.key.size() + kv.value.size());
  const double by_time = std::chrono::duration<double>(wanted_time) / std::max(time, Duration(1));
  // Ignore the time of a small page, which reflects the latency and not the bandwidth.
  const double growth = std::min({4.0, kPageBytes / bytes, bytes < 16e3 ? 4.0 : by_time});
  const auto limit = static_cast<std::int64_t>(static_cast<double>(page.kvs.size()) * growth);
  return std::clamp<std::int64_t>(limit, 1, kPageKeysMax);
}

Error another_store() {
  return {Errc::mismatch, "the source has changed while it was read"};
}

// The first and the last name of each run of keys that lack their values.
std::vector<std::pair<std::string, std::string>> runs_without_values(const SourceKeys& keys) {
  std::vector<std::pair<std::string, std::string>> runs;
  int gap = kGapKeysMax;
  for (const auto& [name, key] : keys) {
    if (key.value) {
      ++gap;
    } else if (std::exchange(gap, 0) >= kGapKeysMax) {
      runs.emplace_back(name, name);
    } else {
      runs.back().second = name;
    }
  }
  return runs;
}

// Reads the range into `keys`. After an error, `keys` holds the keys that were read so far.
Result<void> read_into(SourceKeys& keys, Cluster& source, const std::string& prefix, Get& range,
                       const SourceKeys& known, const Progress& progress) {
  const auto with_value = [&](KeyValue& kv) {
    if (!is_copied(kv.key)) return;
    SourceKey& key = keys[kv.key.substr(prefix.size())];
    key = source_key_of(std::move(kv));
  };
  if (known.empty()) return read_pages(source, range, true, progress, with_value);
  range.keys_only = true;
  Result<void> read = read_pages(source, range, true, progress, [&](const KeyValue& kv) {
    if (!is_copied(kv.key)) return;
    const std::string name = kv.key.substr(prefix.size());
    const auto old = known.find(name);
    const bool is_known = old != known.end() && old->second.modified == kv.mod_revision &&
                          old->second.created == kv.create_revision;
    keys[name] = is_known ? old->second : SourceKey();
  });
  if (!read) return read;
  for (const auto& [first, last] : runs_without_values(keys)) {
    Get run{.key = prefix + first, .range_end = prefix + last + '\0', .revision = range.revision};
    if (read = read_pages(source, run, true, progress, with_value); !read) return read;
  }
  if (!runs_without_values(keys).empty()) return another_store();
  return {};
}

}  // namespace

Error interrupted() {
  return {Errc::cancelled, "interrupted"};
}

void Cluster::answered() {
  if (!std::exchange(reported_problem_, {}).empty()) process_.warn(name_ + " is back");
}

void Cluster::report(const std::string& problem, const Error& error) {
  if (options_.once || std::exchange(reported_problem_, problem) == problem) return;
  process_.warn(problem + "; the copy may be out of date: " + error.message);
}

// Probes repeatedly, because a timed-out request may still fill the link and delay a probe.
bool Cluster::probe_until_answered() {
  for (int i = 0; i < kProbesMax && !process_.is_stopped(); ++i) {
    const Result<GetResult> response = link_.get(probe(), options_.timeout);
    if (response || response.error().code != Errc::timed_out) return response.has_value();
    report(name_ + " does not answer", response.error());
    while_waiting();
  }
  return false;
}

Result<void> Cluster::wait(const Error& error, bool may_be_slow, Instant& answered_at) {
  if (process_.is_stopped()) return interrupted();
  const bool is_full = machine::is_store_full(error);
  if (!is_full && !machine::is_transient(error.code)) return error;
  while_waiting();
  if (!is_full && may_be_slow && large_timeout_ < kTimeoutMax && probe_until_answered()) {
    answered();
    if (large_timeout_ == options_.timeout) {
      process_.inform(name_ + " is slow; large requests get more time");
    }
    large_timeout_ *= 2;
    answered_at = process_.now();
    slow_until_ = answered_at + kSlowFor;
    return {};
  }
  if (process_.is_stopped()) return interrupted();
  const std::string problem = name_ + (is_full ? " is full" : " does not answer");
  report(problem, error);
  if (options_.once && (is_full || process_.now() >= answered_at + options_.timeout)) {
    return Error{error.code, problem + ": " + error.message, error.reason};
  }
  process_.pause(kPauseBetweenAttempts);
  if (process_.is_stopped()) return interrupted();
  return {};
}

bool is_copied(const std::string& key) {
  return !key.starts_with(roots::kMirrors);
}

Result<void> read_pages(Cluster& cluster, Get& range, bool at_one_revision,
                        const Progress& progress, const std::function<void(KeyValue&)>& take) {
  Get page = range;
  page.limit = kFirstPageKeys;
  for (std::int64_t done = 0;;) {
    Instant sent_at;
    bool is_repeated = false;
    Result<GetResult> got = cluster.call(Cluster::Size::large, [&](Duration timeout) {
      if (std::exchange(is_repeated, true)) page.limit = (page.limit + 7) / 8;
      sent_at = cluster.process().now();
      return cluster.link().get(page, timeout);
    });
    // The response exceeds the store's size limit, so retry with a smaller page.
    if (!got && got.error().code == Errc::resource_exhausted && page.limit > 1) {
      page.limit = (page.limit + 7) / 8;
      continue;
    }
    if (!got) return got.error();
    if (at_one_revision && range.revision == 0) page.revision = range.revision = got->revision;
    const bool is_last = !got->more || got->kvs.empty();
    if (!is_last) {
      page.key = got->kvs.back().key + '\0';
      page.limit = next_limit(*got, cluster.process().now() - sent_at,
                              std::min(kPageTime, cluster.timeout() / 4));
    }
    for (KeyValue& kv : got->kvs) take(kv);
    progress(done + std::ssize(got->kvs), done + got->count);
    done += std::ssize(got->kvs);
    if (is_last) return {};
  }
}

Result<Snapshot> read_source(Cluster& source, const std::string& prefix, std::int64_t revision,
                             const SourceKeys& known, const Progress& progress) {
  SourceKeys earlier;
  for (;;) {
    Get range = read_prefix(prefix);
    range.revision = revision;
    SourceKeys keys;
    const Result<void> read =
        read_into(keys, source, prefix, range, earlier.empty() ? known : earlier, progress);
    if (read) return Snapshot(range.revision, std::move(keys));
    if (read.error().reason == ErrorReason::future_revision) return another_store();
    if (read.error().code != Errc::compacted || revision != 0) return read.error();
    for (auto& [name, key] : keys) {
      if (key.value) earlier[name] = std::move(key);
    }
  }
}

}  // namespace conclave::mirror
