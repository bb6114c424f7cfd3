#include "conclave/lease/lessor.h"

#include <algorithm>

#include "conclave/base/bytes.h"
#include "conclave/base/check.h"
#include "conclave/base/text/format.h"

namespace conclave::lease {
namespace {

// lease-key    = id                              ; 8 bytes, big-endian
// lease-record = version granted-ttl-s expiry-ms ; 1, 8 and 8 bytes, little-endian
constexpr std::uint8_t kRecordVersion = 1;
constexpr std::int64_t kMsPerS = 1000;

std::string key_of(std::int64_t id) {
  std::string key;
  append_be(key, id);
  return key;
}

}  // namespace

RecordWrite encode_record(const Record& record) {
  std::string value;
  append_le(value, kRecordVersion);
  append_le(value, record.granted_ttl_s);
  append_le(value, record.expiry_ms);
  return {key_of(record.id), std::move(value)};
}

Result<Record> decode_record(std::string_view key, std::string_view value) {
  ByteReader id_reader(key);
  ByteReader reader(value);
  const auto id = id_reader.be<std::int64_t>();
  const auto version = reader.le<std::uint8_t>();
  const auto granted_ttl_s = reader.le<std::int64_t>();
  const auto expiry_ms = reader.le<std::int64_t>();
  if (!id || *id == 0 || !id_reader.rest().empty() || !expiry_ms || !reader.rest().empty()) {
    return Error{Errc::corrupt, "a stored lease cannot be read"};
  }
  if (*version != kRecordVersion) {
    return Error{Errc::refused, formatted("lease {} is stored in an unknown form, version {}",
                                          hex(static_cast<std::uint64_t>(*id)), *version)};
  }
  return Record{*id, *granted_ttl_s, *expiry_ms};
}

void sort_records(std::vector<Record>& records) {
  std::ranges::sort(records, {},
                    [](const Record& record) { return static_cast<std::uint64_t>(record.id); });
}

bool Lessor::add(const Record& record) {
  if (!leases_.try_emplace(record.id, Lease{records_.size(), {}}).second) return false;
  records_.push_back(record);
  by_expiry_.emplace(record.expiry_ms, record.id);
  return true;
}

api::Reply<Granted> Lessor::grant(std::int64_t id, std::int64_t ttl_s, std::int64_t now_ms) {
  CONCLAVE_CHECK(id != 0, "a lease id is drawn before the grant is proposed");
  if (ttl_s > kMaxTtlS) return api::Refusal::lease_ttl_too_large;
  const std::int64_t granted_ttl_s = std::max(ttl_s, kMinTtlS);
  if (!add({id, granted_ttl_s, now_ms + granted_ttl_s * kMsPerS})) {
    return api::Refusal::lease_exists;
  }
  changed_.insert(id);
  return Granted{id, granted_ttl_s};
}

std::vector<Renewed> Lessor::renew(std::span<const std::int64_t> ids, std::int64_t now_ms) {
  std::vector<Renewed> renewed;
  renewed.reserve(ids.size());
  for (const std::int64_t id : ids) {
    const auto it = leases_.find(id);
    if (it == leases_.end()) {
      renewed.push_back({id, 0});
      continue;
    }
    Record& lease = records_[it->second.place];
    const std::int64_t expiry_ms = now_ms + lease.granted_ttl_s * kMsPerS;
    if (expiry_ms != lease.expiry_ms) {
      auto place = by_expiry_.extract({lease.expiry_ms, id});
      place.value().first = lease.expiry_ms = expiry_ms;
      by_expiry_.insert(std::move(place));
      changed_.insert(id);
    }
    renewed.push_back({id, lease.granted_ttl_s});
  }
  return renewed;
}

Revoked Lessor::remove(std::unordered_map<std::int64_t, Lease>::iterator lease) {
  const std::int64_t id = lease->first;
  Revoked revoked{id, {}};
  auto& keys = lease->second.keys;
  revoked.keys.reserve(keys.size());
  for (const std::string& key : keys) locks_.detached(id, key);
  while (!keys.empty()) revoked.keys.push_back(std::move(keys.extract(keys.begin()).value()));
  const std::size_t place = lease->second.place;
  by_expiry_.erase({records_[place].expiry_ms, id});
  records_[place] = records_.back();
  leases_.at(records_[place].id).place = place;
  records_.pop_back();
  changed_.insert(id);
  leases_.erase(lease);
  return revoked;
}

api::Reply<Revoked> Lessor::revoke(std::int64_t id) {
  const auto it = leases_.find(id);
  if (it == leases_.end()) return api::Refusal::lease_not_found;
  return remove(it);
}

std::vector<Revoked> Lessor::expire(std::span<const std::int64_t> ids, std::int64_t now_ms) {
  std::vector<Revoked> expired;
  for (const std::int64_t id : ids) {
    if (is_due(id, now_ms)) expired.push_back(remove(leases_.find(id)));
  }
  return expired;
}

bool Lessor::is_due(std::int64_t id, std::int64_t now_ms) const {
  const auto it = leases_.find(id);
  if (it == leases_.end()) return false;
  const Record& lease = records_[it->second.place];
  return lease.expiry_ms <= now_ms;
}

std::optional<std::string> Lessor::take_key(std::int64_t id) {
  const auto it = leases_.find(id);
  if (it == leases_.end() || it->second.keys.empty()) return std::nullopt;
  Keys& keys = it->second.keys;
  locks_.detached(id, *keys.begin());
  return std::move(keys.extract(keys.begin()).value());
}

void Lessor::attach(std::int64_t id, std::string_view key) {
  const auto it = leases_.find(id);
  if (it != leases_.end() && it->second.keys.emplace(key).second) locks_.attached(id, key);
}

void Lessor::detach(std::int64_t id, std::string_view key) {
  const auto it = leases_.find(id);
  if (it == leases_.end()) return;
  const auto attached = it->second.keys.find(key);
  if (attached == it->second.keys.end()) return;
  locks_.detached(id, key);
  it->second.keys.erase(attached);
}

std::optional<TimeToLive> Lessor::time_to_live(std::int64_t id, bool with_keys,
                                               std::int64_t now_ms) const {
  const auto it = leases_.find(id);
  if (it == leases_.end()) return std::nullopt;
  const Record& lease = records_[it->second.place];
  TimeToLive answer;
  answer.granted_ttl_s = lease.granted_ttl_s;
  answer.remaining_s = std::max<std::int64_t>(0, lease.expiry_ms - now_ms) / kMsPerS;
  if (with_keys) answer.keys.assign(it->second.keys.begin(), it->second.keys.end());
  return answer;
}

std::vector<std::int64_t> Lessor::due(std::int64_t now_ms, std::size_t max) const {
  std::vector<std::int64_t> ids;
  for (const auto& [expiry_ms, id] : by_expiry_) {
    if (expiry_ms > now_ms || ids.size() >= max) break;
    ids.push_back(id);
  }
  return ids;
}

std::optional<std::int64_t> Lessor::next_expiry_ms() const {
  if (by_expiry_.empty()) return std::nullopt;
  return by_expiry_.begin()->first;
}

std::vector<RecordWrite> Lessor::take_writes() {
  std::vector<RecordWrite> writes;
  writes.reserve(changed_.size());
  for (const std::int64_t id : changed_) {
    const auto it = leases_.find(id);
    writes.push_back(it != leases_.end() ? encode_record(records_[it->second.place])
                                         : RecordWrite{key_of(id), std::nullopt});
  }
  changed_.clear();
  return writes;
}

Result<void> Lessor::restore(std::string_view key, std::string_view value) {
  const Result<Record> record = decode_record(key, value);
  if (!record) return record.error();
  const bool is_new = add(*record);
  CONCLAVE_CHECK(is_new, "leases are restored once, at start");
  return {};
}

}  // namespace conclave::lease
