#include "conclave/machine/range_digest.h"

#include <functional>
#include <string_view>
#include <utility>

namespace conclave::machine {
namespace {

constexpr std::size_t kSampleBytes = 4096;

// Callers sum these checksums. Multiplying the hashes makes the sum change if two keys swap values.
std::uint64_t checksum_of(std::string_view key, std::string_view value, std::int64_t revision) {
  const std::hash<std::string_view> hash;
  return (hash(key) | 1U) * (hash(value) + static_cast<std::uint64_t>(revision));
}

}  // namespace

bool Probe::matches(const GetResult& response) const {
  std::uint64_t sum = 0;
  for (const KeyValue& kv : response.kvs) sum += checksum_of(kv.key, kv.value, kv.mod_revision);
  return response.count == count.value_or(response.count) && (get.count_only || sum == checksum);
}

RangeDigest::RangeDigest(std::string key, std::string range_end, Detail detail)
    : range_{.key = std::move(key),
             .range_end = std::move(range_end),
             .keys_only = detail == Detail::keys,
             .count_only = detail == Detail::count},
      sample_from_(range_.key) {}

RangeDigest::Entry RangeDigest::entry_of(const KeyValue& kv) const {
  const std::string_view value = range_.keys_only ? std::string_view() : kv.value;
  return {checksum_of(kv.key, value, kv.mod_revision), kv.key.size() + value.size()};
}

void RangeDigest::assign(std::span<const KeyValue> kvs, std::int64_t count) {
  size_ = count;
  entries_.clear();
  if (range_.count_only) return;
  for (const KeyValue& kv : kvs) entries_.emplace_hint(entries_.end(), kv.key, entry_of(kv));
}

void RangeDigest::apply(const Event& event) {
  const bool is_put = event.type == Event::Type::put;
  if (range_.count_only) {
    size_ += is_put ? static_cast<int>(event.kv.version == 1) : -1;
    return;
  }
  if (is_put) {
    entries_[event.kv.key] = entry_of(event.kv);
  } else {
    entries_.erase(event.kv.key);
  }
  size_ = std::ssize(entries_);
}

Probe RangeDigest::count() const {
  return {{.key = range_.key, .range_end = range_.range_end, .count_only = true}, size()};
}

Probe RangeDigest::ping() const {
  return {.get = {.key = range_.key, .count_only = true}};
}

Probe RangeDigest::next_sample() {
  Probe probe{.get = range_};
  std::int64_t keys = 0;
  probe.get.key = std::exchange(sample_from_, range_.key);
  for (auto each = entries_.lower_bound(probe.get.key); each != entries_.end(); ++each) {
    if (probe.bytes >= kSampleBytes) {
      probe.get.range_end = sample_from_ = each->first;
      break;
    }
    ++keys;
    probe.checksum += each->second.checksum;
    probe.bytes += each->second.bytes;
  }
  probe.count = keys;
  // Limit the response, because a restored store may have any number of keys in this range.
  probe.get.limit = keys + 1;
  return probe;
}

}  // namespace conclave::machine
