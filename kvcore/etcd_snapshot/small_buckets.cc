#include "conclave/etcd_snapshot/small_buckets.h"

#include <algorithm>
#include <charconv>
#include <string_view>
#include <utility>

#include "conclave/api/rpc.pb.h"
#include "conclave/auth/accounts.h"
#include "conclave/auth/record.pb.h"
#include "conclave/base/bytes.h"
#include "conclave/base/level.h"
#include "conclave/base/text/utf8.h"
#include "conclave/etcd_snapshot/bolt_reader.h"
#include "conclave/etcd_snapshot/records.h"
#include "conclave/etcd_snapshot/stored.pb.h"
#include "conclave/replica/membership/membership.h"
#include "conclave/replica/storage/alarms.h"

namespace conclave::etcd_snapshot {
namespace {

using bolt::damaged_at;
using replica::SnapshotHead;
using replica::SnapshotState;

constexpr const char* kCompactionMarks[] = {"scheduledCompactRev", "finishedCompactRev"};
constexpr int kNewestMinorVersion = 7;
constexpr std::int64_t kMillisecondsPerSecond = 1000;

// etcd creates missing buckets when it starts, so a missing bucket counts as empty.
const SmallBucket& bucket_named(const SmallBuckets& buckets, std::string_view name) {
  static const SmallBucket none;
  const auto found = buckets.find(name);
  return found == buckets.end() ? none : found->second;
}

const BucketValue* value_named(const SmallBuckets& buckets, std::string_view bucket,
                               std::string_view key) {
  const SmallBucket& values = bucket_named(buckets, bucket);
  const auto found = values.find(key);
  return found == values.end() ? nullptr : &found->second;
}

// Returns the stored counter, but at least 1. A missing counter counts as 1.
Result<std::uint64_t> counter_named(const SmallBuckets& buckets, std::string_view bucket,
                                    const std::string& key) {
  const BucketValue* value = value_named(buckets, bucket, key);
  if (value == nullptr) return std::uint64_t{1};
  const auto number = ByteReader(value->bytes).be<std::int64_t>();
  if (!number || *number < 0 || *number > kRevisionLimit) {
    return damaged_at(value->offset, key + " cannot be read");
  }
  return std::max<std::uint64_t>(1, static_cast<std::uint64_t>(*number));
}

std::string big_endian(std::int64_t number) {
  std::string bytes;
  append_be(bytes, number);
  return bytes;
}

Result<void> check_storage_version(const SmallBuckets& buckets) {
  const BucketValue* value = value_named(buckets, "meta", "storageVersion");
  if (value == nullptr || value->bytes.empty()) return {};
  const std::string& version = value->bytes;
  if (version.find_first_not_of("0123456789.") != std::string::npos) {
    return damaged_at(value->offset, "storageVersion cannot be read");
  }
  int minor = kNewestMinorVersion + 1;
  if (version.starts_with("3.")) {
    std::from_chars(version.data() + 2, version.data() + version.size(), minor);
  }
  if (minor <= kNewestMinorVersion) return {};
  return Error{Errc::refused, "the snapshot is of etcd " + version +
                                  ", which this program does not know: use a later release"};
}

// An unfinished compaction counts as done. Conclave later removes the remaining records.
Result<void> import_revisions(const SmallBuckets& buckets, std::int64_t last_revision,
                              SnapshotHead& head) {
  std::int64_t compacted = -1;
  for (const char* mark : kCompactionMarks) {
    const BucketValue* value = value_named(buckets, "meta", mark);
    if (value == nullptr) continue;
    const auto key = mvcc::parse_record_key(value->bytes);
    if (!key || key->revision.main < 0 || key->revision.main > kRevisionLimit) {
      return damaged_at(value->offset, std::string(mark) + " is no revision");
    }
    compacted = std::max(compacted, key->revision.main);
  }
  head.set_compact_revision(compacted);
  head.set_revision(std::max({std::int64_t{1}, last_revision, compacted}));
  return {};
}

// Cluster time starts at 0. Each lease gets the remaining TTL that a new etcd leader would give it.
Result<void> import_leases(const SmallBuckets& buckets, SnapshotState& state) {
  lease::Lessor lessor;
  for (const auto& [key, value] : bucket_named(buckets, "lease")) {
    StoredLease stored;
    if (!stored.ParseFromString(value.bytes) || stored.id() == 0 ||
        big_endian(stored.id()) != key || stored.ttl_s() > lease::kMaxTtlS) {
      return damaged_at(value.offset, "a lease cannot be read");
    }
    const std::int64_t ttl_s = std::max(stored.ttl_s(), lease::kMinTtlS);
    const std::int64_t left_s =
        stored.remaining_s() > 0 ? std::min(stored.remaining_s(), ttl_s) : ttl_s;
    const auto granted =
        lessor.grant(stored.id(), ttl_s, (left_s - ttl_s) * kMillisecondsPerSecond);
    CONCLAVE_CHECK(granted.has_value(), "ids differ, and the TTL was checked");
  }
  state.leases = lessor.records();
  return {};
}

// etcd 3.4 accepts non-UTF-8 names, which neither later etcd nor Conclave can send to a client.
Result<void> check_account_name(const std::string& name, std::uint64_t offset) {
  if (is_utf8(name)) return {};
  return Error{Errc::refused, "the name of a user or role at byte " + std::to_string(offset) +
                                  " is not UTF-8; replace it in etcd, and save again"};
}

Result<void> import_users(const SmallBuckets& buckets, auth::AccountsRecord& accounts) {
  for (const auto& [name, value] : bucket_named(buckets, "authUsers")) {
    StoredUser stored;
    if (!stored.ParseFromString(value.bytes) || stored.name() != name) {
      return damaged_at(value.offset, "a user cannot be read");
    }
    if (Result<void> named = check_account_name(name, value.offset); !named) return named;
    auth::UserRecord& user = *accounts.add_users();
    user.set_name(name);
    user.set_password_hash(stored.password_hash());
    user.set_no_password(stored.options().no_password());
    // etcd does not record when a password was set, and refuses all older tokens.
    user.set_since(accounts.revision());
    for (const std::string& role : std::set(stored.roles().begin(), stored.roles().end())) {
      if (Result<void> named = check_account_name(role, value.offset); !named) return named;
      user.add_roles(role);
    }
  }
  return {};
}

// Gives the role the permissions that etcd gave it, in the form that Accounts keeps: sorted by key,
// and with one permission for each range.
void import_permissions(const StoredRole& stored, auth::RoleRecord& role,
                        std::vector<std::string>& warnings) {
  using authpb::Permission;
  std::vector<Permission> sorted(stored.permissions().begin(), stored.permissions().end());
  std::ranges::stable_sort(sorted, {}, &Permission::key);
  std::map<std::pair<std::string, std::string>, Permission*> by_range;
  bool has_void = false;
  bool has_merged = false;
  for (const Permission& given : sorted) {
    // etcd 3.4 stores invalid ranges. An empty key sorts last in etcd but first here, so drop them.
    if (!auth::is_range(given) || !Permission::Type_IsValid(given.permtype())) {
      has_void = true;
      continue;
    }
    // etcd may store a range again at each grant, and the role has the permissions of all copies.
    Permission*& kept = by_range[{given.key(), given.range_end()}];
    if (kept == nullptr) {
      kept = role.add_permissions();
      *kept = given;
    } else if (kept->permtype() != given.permtype()) {
      kept->set_permtype(Permission::READWRITE);
      has_merged = true;
    }
  }
  const std::string subject = "the role " + stored.name() + " has ";
  if (has_void) {
    warnings.push_back(subject + "a permission that grants nothing on etcd, such as one with an " +
                       "empty key; it is left out");
  }
  if (has_merged) {
    warnings.push_back(subject + "different permissions for the same range; as on etcd, they " +
                       "add up to readwrite");
  }
}

Result<void> import_roles(const SmallBuckets& buckets, auth::AccountsRecord& accounts,
                          std::vector<std::string>& warnings) {
  for (const auto& [name, value] : bucket_named(buckets, "authRoles")) {
    StoredRole stored;
    if (!stored.ParseFromString(value.bytes) || stored.name() != name) {
      return damaged_at(value.offset, "a role cannot be read");
    }
    if (Result<void> named = check_account_name(name, value.offset); !named) return named;
    stored.DiscardUnknownFields();
    auth::RoleRecord& role = *accounts.add_roles();
    role.set_name(name);
    import_permissions(stored, role, warnings);
  }
  return {};
}

Result<void> import_accounts(const SmallBuckets& buckets, SnapshotHead& head,
                             std::vector<std::string>& warnings) {
  auth::AccountsRecord accounts;
  accounts.set_version(1);
  if (const BucketValue* enabled = value_named(buckets, "auth", "authEnabled")) {
    // A damaged value must not be read as "off", which would open the store to everybody.
    if (enabled->bytes != "\1" && enabled->bytes != std::string(1, '\0')) {
      return damaged_at(enabled->offset, "authEnabled is neither 0 nor 1");
    }
    accounts.set_enabled(enabled->bytes == "\1");
  }
  const Result<std::uint64_t> revision = counter_named(buckets, "auth", "authRevision");
  if (!revision) return revision.error();
  accounts.set_revision(*revision);
  if (Result<void> taken = import_users(buckets, accounts); !taken) return taken;
  if (Result<void> taken = import_roles(buckets, accounts, warnings); !taken) return taken;
  head.set_accounts(accounts.SerializeAsString());
  return {};
}

// Import and export keep only CORRUPT, which concerns the data. NOSPACE concerns one member.
Result<void> import_alarms(const SmallBuckets& buckets, SnapshotHead& head) {
  replica::Alarms alarms;
  for (const auto& [key, value] : bucket_named(buckets, "alarm")) {
    etcdserverpb::AlarmMember alarm;
    if (!alarm.ParseFromString(key)) return damaged_at(value.offset, "an alarm cannot be read");
    if (alarm.alarm() != etcdserverpb::CORRUPT) continue;
    alarms.apply(replica::alarm_change(etcdserverpb::CORRUPT, alarm.memberid()), nullptr);
  }
  head.set_alarms(alarms.encode());
  return {};
}

Result<void> export_alarms(const SnapshotHead& head, SmallBuckets& buckets) {
  replica::Alarms alarms;
  if (Result<void> restored = alarms.restore(head.alarms()); !restored) return restored;
  etcdserverpb::AlarmResponse raised;
  alarms.list(etcdserverpb::CORRUPT, raised);
  for (const auto& alarm : raised.alarms()) buckets["alarm"][alarm.SerializeAsString()] = {};
  return {};
}

// Omits each lease's remaining time. An etcd without lease checkpoints would grant only the
// remaining time at each renewal, although it promises the whole TTL.
void export_leases(const SnapshotState& state, SmallBuckets& buckets) {
  for (const lease::Record& record : state.leases) {
    StoredLease stored;
    stored.set_id(record.id);
    stored.set_ttl_s(record.granted_ttl_s);
    buckets["lease"][big_endian(stored.id())] = {stored.SerializeAsString()};
  }
}

Result<void> export_accounts(const SnapshotHead& head, SmallBuckets& buckets) {
  auth::Accounts checked;
  if (!head.accounts().empty()) {
    if (Result<void> restored = checked.restore(head.accounts()); !restored) return restored;
  }
  auth::AccountsRecord accounts;
  const bool parsed = accounts.ParseFromString(checked.encode());
  CONCLAVE_CHECK(parsed, "what was just encoded can be read");
  buckets["auth"]["authEnabled"] = {std::string(1, accounts.enabled() ? '\1' : '\0')};
  buckets["auth"]["authRevision"] = {big_endian(static_cast<std::int64_t>(accounts.revision()))};
  for (const auth::UserRecord& user : accounts.users()) {
    StoredUser stored;
    stored.set_name(user.name());
    stored.set_password_hash(user.password_hash());
    *stored.mutable_roles() = user.roles();
    stored.mutable_options()->set_no_password(user.no_password());
    buckets["authUsers"][user.name()] = {stored.SerializeAsString()};
  }
  for (const auth::RoleRecord& role : accounts.roles()) {
    StoredRole stored;
    stored.set_name(role.name());
    *stored.mutable_permissions() = role.permissions();
    buckets["authRoles"][role.name()] = {stored.SerializeAsString()};
  }
  return {};
}

}  // namespace

Result<SnapshotState> state_of(const SmallBuckets& buckets, std::int64_t last_revision,
                               std::vector<std::string>& warnings) {
  if (Result<void> known = check_storage_version(buckets); !known) return known.error();
  SnapshotState state;
  SnapshotHead& head = state.head;
  replica::Membership nobody;
  nobody.raise_level(kStatedLevel);
  head.set_membership(nobody.encode());
  head.set_version(format_version(kStatedLevel));
  // The log continues at etcd's index. An auth token contains the index of its login. If that index
  // were ahead of the log, a member would wait instead of telling the client to log in again.
  const Result<std::uint64_t> index = counter_named(buckets, "meta", "consistent_index");
  if (!index) return index.error();
  head.mutable_place()->set_index(*index);
  head.mutable_place()->set_term(1);
  Result<void> taken = import_revisions(buckets, last_revision, head);
  if (taken) taken = import_leases(buckets, state);
  if (taken) taken = import_accounts(buckets, head, warnings);
  if (taken) taken = import_alarms(buckets, head);
  if (!taken) return taken.error();
  return state;
}

// Writes no storageVersion, since an older etcd would not start. The restore fills in the members.
Result<SmallBuckets> buckets_of(const SnapshotState& state) {
  SmallBuckets buckets;
  for (const char* name : {"alarm", "auth", "authRoles", "authUsers", "cluster", "lease", "members",
                           "members_removed", "meta"}) {
    buckets[name] = {};
  }
  if (const std::int64_t compacted = state.head.compact_revision(); compacted >= 0) {
    for (const char* mark : kCompactionMarks) {
      buckets["meta"][mark] = {mvcc::record_key({compacted, 0}, false)};
    }
  }
  export_leases(state, buckets);
  Result<void> given = export_accounts(state.head, buckets);
  if (given) given = export_alarms(state.head, buckets);
  if (!given) return given.error();
  return buckets;
}

std::string storage_version_of(const SmallBuckets& buckets) {
  const BucketValue* value = value_named(buckets, "meta", "storageVersion");
  return value == nullptr ? "" : value->bytes;
}

}  // namespace conclave::etcd_snapshot
