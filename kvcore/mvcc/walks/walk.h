#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/api/errors.h"
#include "conclave/api/kv.pb.h"
#include "conclave/api/response_room.h"
#include "conclave/api/rpc.pb.h"
#include "conclave/mvcc/index/key_index.h"
#include "conclave/mvcc/walks/record_packer.h"

namespace conclave::mvcc {

class Store;

// The approximate size of a record in a response, on the wire and in memory.
constexpr std::uint64_t response_bytes(std::size_t key_bytes, std::size_t value_bytes) {
  constexpr std::uint64_t kOverhead = 64;
  return key_bytes + value_bytes + kOverhead;
}

// How much one step of a walk may still do. Looking at a key of the index costs 1 `work`, reading a
// value kWorkOfValue, putting or deleting a key kWorkOfChange.
struct WalkBudget {
  static constexpr std::size_t kWorkOfValue = 8;
  static constexpr std::size_t kWorkOfChange = 16;

  std::size_t work = 0;
  std::uint64_t bytes = 0;

  static WalkBudget unlimited() {
    return {std::numeric_limits<std::size_t>::max(), std::numeric_limits<std::uint64_t>::max()};
  }
  bool spent() const { return work == 0 || bytes == 0; }
  void take(std::size_t work_done, std::uint64_t bytes_made = 0) {
    work -= std::min(work, work_done);
    bytes -= std::min(bytes, bytes_made);
  }
};

// Keeps the store from removing the records that a reader at `revision` sees, even if that revision
// is compacted meanwhile. The store must outlive it.
class Hold {
 public:
  Hold(const Store& store, std::int64_t revision);
  Hold(Hold&& other) noexcept : store_(std::exchange(other.store_, nullptr)), at_(other.at_) {}
  Hold& operator=(Hold&&) = delete;
  ~Hold();

 private:
  const Store* store_;
  std::int64_t at_;
};

// Answers one range at one revision. It fills the response step by step, while changes and
// compactions may be applied between the steps. Request, response and store must outlive it.
class RangeWalk {
 public:
  // `now` is the newest revision that the reader sees, `compacted` the oldest. A response above
  // `bytes_max` is refused as too large. If `counts_all` is false, the walk ends as soon as there
  // are more keys than the limit.
  RangeWalk(const Store& store, const etcdserverpb::RangeRequest& request,
            etcdserverpb::RangeResponse& response, std::int64_t now, std::int64_t compacted,
            std::uint64_t bytes_max, bool counts_all = true);

  // Before the first step: the reader sees only the first `changes` changes of its revision.
  void see_only(std::int64_t changes) { before_ = Revision{revision_, changes}; }
  // Before the first step: the records go there instead of into the response.
  void put_records_into(google::protobuf::RepeatedPtrField<mvccpb::KeyValue>& records) {
    records_ = &records;
  }

  // Before the first step: if there may be many records, they go to the room as they are stored,
  // without being decoded. The room must take packed records, and outlive the walk.
  void pack_into(api::ResponseRoom& room);

  // Returns true once the response is complete. Refusals: compacted, future_revision,
  // response_too_large, corrupt; after one the walk is over. Between two steps the caller must hold
  // the walk's revision (see Hold).
  api::Reply<bool> step(WalkBudget& budget);

  std::int64_t revision() const { return revision_; }
  // The approximate size of what the walk has found so far.
  std::uint64_t byte_count() const { return byte_count_; }

 private:
  struct Found {
    std::string_view key;  // points into the index; valid while the version is held
    KeyVersion version;
    std::unique_ptr<mvccpb::KeyValue> record;  // only for a sort by value
  };
  struct Cursor {
    std::size_t run;
    std::size_t position;
  };

  bool collect(WalkBudget& budget);
  bool look_at(std::string_view key, const KeyVersion& version, WalkBudget& budget);
  bool emit(std::string_view key, const KeyVersion& version, WalkBudget& budget);
  void close_run();
  bool merge(WalkBudget& budget);
  bool comes_before(const Found& left, const Found& right) const;

  const Store* store_;
  const etcdserverpb::RangeRequest* request_;
  etcdserverpb::RangeResponse* response_;
  google::protobuf::RepeatedPtrField<mvccpb::KeyValue>* records_;
  std::unique_ptr<RecordPacker> packer_;  // if set, it takes the records
  std::int64_t revision_;
  std::optional<Revision> before_;  // see see_only()
  std::uint64_t bytes_max_;
  std::size_t limit_;  // most keys in the response
  // At most this many keys are considered for the response; the others are only counted.
  std::size_t max_found_;
  bool sorts_;
  bool counts_all_;
  bool collected_ = false;
  std::optional<api::Refusal> refusal_;

  std::optional<std::string> next_key_;  // the key at which the next step goes on
  std::int64_t count_ = 0;
  std::size_t found_count_ = 0;
  std::size_t emitted_ = 0;
  std::uint64_t byte_count_ = 0;

  // For a sort, the keys that a step finds become a sorted run, and merge() merges the runs into
  // the response. A step that reads many values also drops what is beyond the limit in between.
  std::vector<Found> run_;
  std::uint64_t run_bytes_ = 0;  // size of the values in run_
  std::vector<std::vector<Found>> runs_;
  std::vector<Cursor> heap_;
};

// Finds out whether the compares hold, for a transaction and for those nested in the branches that
// it takes, all at the revision that was current when it began. Between two steps the caller must
// hold that revision. Request and store must outlive it.
class BranchWalk {
 public:
  // `allowance` bounds all steps together. Only keys that exist count against it: members remove
  // deleted keys at different times, yet all must accept or refuse the same transactions.
  BranchWalk(const Store& store, const etcdserverpb::TxnRequest& request,
             WalkBudget allowance = WalkBudget::unlimited());

  // Returns true once branches() is complete, or the store has failed.
  bool step(WalkBudget& budget);
  // Whether the walk has ended undecided, because the allowance is spent.
  bool is_too_much() const { return is_too_much_; }
  // In the order in which the transactions stand in the request.
  const std::vector<bool>& branches() const { return branches_; }

 private:
  bool decide(const etcdserverpb::TxnRequest& txn, std::size_t& next_branch, WalkBudget& budget);
  std::optional<bool> holds(const etcdserverpb::Compare& compare, WalkBudget& budget);
  bool matches_key(const etcdserverpb::Compare& compare, const KeyIndex::Entry& entry,
                   const KeyVersion& version, WalkBudget& budget);

  const Store* store_;
  const etcdserverpb::TxnRequest* request_;
  std::int64_t revision_;
  WalkBudget allowance_;
  bool is_too_much_ = false;
  std::vector<bool> branches_;
  // Where the next step goes on: in which compare of the first transaction that is not decided, and
  // at which key.
  int next_compare_ = 0;
  std::optional<std::string> next_key_;
  bool has_met_key_ = false;  // in that compare
};

// Answers a whole read request, a range or a transaction that api::is_read_only(), at the
// revision that was current when it began. Request, response and store must outlive it.
class ReadWalk {
 public:
  // `room` may be null; see RangeWalk::pack_into().
  ReadWalk(const Store& store, const etcdserverpb::RangeRequest& request,
           etcdserverpb::RangeResponse& response, bool counts_all = true,
           api::ResponseRoom* room = nullptr);
  ReadWalk(const Store& store, const etcdserverpb::TxnRequest& request,
           etcdserverpb::TxnResponse& response);

  // As RangeWalk::step(), but the caller needs no Hold.
  api::Reply<bool> step(WalkBudget& budget);
  std::uint64_t byte_count() const {
    return finished_bytes_ + (current_ ? current_->byte_count() : 0);
  }

 private:
  struct Range {
    const etcdserverpb::RangeRequest* request;
    etcdserverpb::RangeResponse* response;
  };
  void list_ranges(const etcdserverpb::TxnRequest& request, std::size_t& next_branch,
                   etcdserverpb::TxnResponse& response);
  void hold();

  const Store* store_;
  std::int64_t now_;
  std::int64_t compacted_;
  std::optional<api::Refusal> refusal_;
  std::optional<RangeWalk> current_;
  // Used only for a transaction, until its compares are evaluated.
  const etcdserverpb::TxnRequest* txn_ = nullptr;
  etcdserverpb::TxnResponse* txn_response_ = nullptr;
  std::optional<BranchWalk> compares_;
  std::vector<Range> ranges_;  // the ranges of a transaction
  std::size_t next_range_ = 0;
  std::uint64_t finished_bytes_ = 0;
  std::optional<Hold> hold_;
};

// Adds the records to the response of a change that is already applied: the results of its ranges,
// and previous values. Each is read as its operation saw the store, whatever has changed since.
// WriteWalk::respond() makes it. Request, response and store must outlive it.
class ResponseWalk {
 public:
  // What one operation has to read. It is a range, a delete or a put, and has that one's fields.
  struct Part {
    std::int64_t revision = 0;                 // the newest that it sees
    std::optional<std::int64_t> changes_seen;  // of that revision; none: all
    const etcdserverpb::RangeRequest* range = nullptr;
    etcdserverpb::RangeResponse* range_response = nullptr;
    const etcdserverpb::DeleteRangeRequest* erase = nullptr;
    etcdserverpb::DeleteRangeResponse* erase_response = nullptr;
    Revision replaced;
    etcdserverpb::PutResponse* put_response = nullptr;
  };
  // `before`: the store's revision before the change.
  ResponseWalk(const Store& store, std::int64_t before, std::vector<Part> parts);

  // As ReadWalk::step(). Make the first step before anything else changes the store. Refusals:
  // response_too_large, corrupt; the change stands all the same.
  api::Reply<bool> step(WalkBudget& budget);
  std::uint64_t byte_count() const {
    return finished_bytes_ + (current_ ? current_->byte_count() : 0);
  }
  // Keeps the owner of the request alive as long as the walk.
  void keep(std::shared_ptr<const void> request_owner) { owner_ = std::move(request_owner); }

 private:
  struct Erased {
    etcdserverpb::RangeRequest request;
    etcdserverpb::RangeResponse response;
  };
  api::Reply<bool> read(const Part& part, WalkBudget& budget);
  RangeWalk& begin_range(const Part& part);
  void hold();

  std::shared_ptr<const void> owner_;
  const Store* store_;
  std::int64_t before_;
  std::int64_t compacted_;
  std::vector<Part> parts_;
  std::size_t next_part_ = 0;
  std::unique_ptr<Erased> erased_;  // what current_ works on, if it reads for a delete
  std::optional<RangeWalk> current_;
  std::uint64_t finished_bytes_ = 0;
  std::optional<Hold> hold_;
};

// Takes etcd's hash over the records up to a revision (0: current), in steps; equal histories have
// equal hashes. As in etcd, a negative revision is before every record, so there is nothing to
// hash. The hash at a compacted revision that is still remembered is the one from before that
// compaction, and so is the compact revision in its response. Store and response must outlive it.
class HashWalk {
 public:
  HashWalk(const Store& store, std::int64_t revision, etcdserverpb::HashKVResponse& response);

  // As RangeWalk::step().
  api::Reply<bool> step(WalkBudget& budget);
  std::uint64_t byte_count() const { return 0; }

 private:
  bool find_any_live(WalkBudget& budget);
  bool add(std::string_view key_bytes, std::string_view value, WalkBudget& budget);
  bool is_kept(Revision revision, std::string_view value);

  const Store* store_;
  etcdserverpb::HashKVResponse* response_;
  std::int64_t revision_;
  std::int64_t compacted_;
  std::optional<api::Refusal> refusal_;
  std::optional<std::uint32_t> known_;  // the hash that was taken when the revision was compacted
  // Of the records at or below the compact revision, the hash covers only those that a reader at
  // kept_at_ sees.
  std::int64_t kept_at_;
  bool kept_known_ = false;
  std::string next_key_;     // where find_any_live() goes on in the index
  std::string next_record_;  // where step() goes on in the records
  std::uint32_t hash_;
  bool stopped_ = false;
  std::optional<Hold> hold_;
};

}  // namespace conclave::mvcc
