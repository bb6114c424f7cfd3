#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

namespace conclave {

// The values of the etcd v3 data model. They own their bytes and can be copied.

using LeaseId = std::int64_t;  // 0: no lease

// A key with the value and the numbers it had at some revision of the store.
struct KeyValue {
  std::string key{};
  std::string value{};
  std::int64_t create_revision = 0;  // of the put that created this generation of the key
  std::int64_t mod_revision = 0;     // of the last put
  std::int64_t version = 0;          // puts since creation, from 1
  LeaseId lease = 0;

  friend bool operator==(const KeyValue&, const KeyValue&) = default;
};

enum class SortOrder : std::uint8_t { none, ascending, descending };
enum class SortTarget : std::uint8_t { key, version, create_revision, mod_revision, value };

// A read of one key (empty `range_end`), of [key, range_end), or, with a `range_end` of one zero
// byte, of everything from `key` on. prefix_end() of conclave/base/bytes.h makes the end of a
// prefix.
struct Get {
  std::string key{};
  std::string range_end{};
  std::int64_t limit = 0;     // 0: no limit
  std::int64_t revision = 0;  // 0: now
  SortOrder sort_order = SortOrder::none;
  SortTarget sort_target = SortTarget::key;
  bool serializable = false;  // any member may answer, and its data may be old
  bool keys_only = false;
  bool count_only = false;
  std::int64_t min_mod_revision = 0;
  std::int64_t max_mod_revision = 0;
  std::int64_t min_create_revision = 0;
  std::int64_t max_create_revision = 0;
};

struct Put {
  std::string key{};
  std::string value{};
  LeaseId lease = 0;
  bool prev_kv = false;
  bool ignore_value = false;
  bool ignore_lease = false;
};

struct Delete {
  std::string key{};
  std::string range_end{};
  bool prev_kv = false;
};

// A condition on one key or, with a `range_end`, on every key of a range. An absent key has
// version, revisions and lease 0, and no value: a compare of its value never holds.
struct Compare {
  enum class Target : std::uint8_t { version, create_revision, mod_revision, value, lease };
  enum class Relation : std::uint8_t { equal, greater, less, not_equal };

  std::string key{};
  std::string range_end{};
  Target target = Target::version;
  Relation relation = Relation::equal;
  std::int64_t number = 0;  // for every target but value
  std::string value{};      // for target value
};

struct Txn;
using Op = std::variant<Get, Put, Delete, Txn>;

// If every compare holds, `success` is carried out, else `failure`: atomically, at one revision.
//
//   Txn txn;
//   txn.compares.push_back(created_at("job/owner", 0));
//   txn.success.push_back(Put{.key = "job/owner", .value = "me"});
//   txn.failure.push_back(Get{.key = "job/owner"});
struct Txn {
  std::vector<Compare> compares{};
  std::vector<Op> success{};
  std::vector<Op> failure{};
};

// Conditions of the usual kinds, for Txn::compares. The first holds if `revision` is the key's
// create revision, or, for 0, if the key does not exist.
Compare created_at(std::string key, std::int64_t revision);
Compare absent(std::string key);
Compare exists(std::string key);
Compare modified_at(std::string key, std::int64_t revision);
Compare value_is(std::string key, std::string value);

// A transaction is a read if neither of its branches has a put or a delete, nested ones included.
bool is_read_only(const Txn& txn);

// `revision` of each answer: the store's revision when it answered.
struct GetResult {
  std::int64_t revision = 0;
  std::vector<KeyValue> kvs;
  bool more = false;       // the limit has cut off further keys
  std::int64_t count = 0;  // of all keys that match, whatever the limit
};

struct PutResult {
  std::int64_t revision = 0;
  std::optional<KeyValue> prev_kv;
};

struct DeleteResult {
  std::int64_t revision = 0;
  std::int64_t deleted = 0;
  std::vector<KeyValue> prev_kvs;
};

struct TxnResult;
using OpResult = std::variant<GetResult, PutResult, DeleteResult, TxnResult>;

struct TxnResult {
  std::int64_t revision = 0;
  bool succeeded = false;
  std::vector<OpResult> results;  // one for each operation of the branch that was carried out
};

struct Event {
  enum class Type : std::uint8_t { put, erase };
  Type type = Type::put;
  KeyValue kv;  // an erase has only key and mod_revision
  std::optional<KeyValue> prev_kv;
};

struct Watch {
  std::string key{};
  std::string range_end{};
  std::int64_t start_revision = 0;  // the first revision to deliver; 0: the next one
  bool prev_kv = false;
  bool no_put = false;
  bool no_delete = false;
  bool progress_notify = false;
  // The highest revision that the watching client has seen. If the store is below it, the store was
  // restored from a backup, and the watch ends as `compacted` (store.h). 0: not known.
  std::int64_t seen_revision = 0;
};

}  // namespace conclave
