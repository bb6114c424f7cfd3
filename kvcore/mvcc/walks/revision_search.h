#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <vector>

#include "conclave/api/rpc.pb.h"
#include "conclave/mvcc/index/key_tree.h"
#include "conclave/mvcc/walks/walk.h"

namespace conclave::mvcc {

// Lets one step of a RangeWalk skip keys that cannot be in the response. It applies if the request
// filters by revision, or asks for the first few keys in revision order. Each contender for a lock
// reads its queue that way, so visiting every key would make a long queue's cost quadratic.
//
// The index must not change while this object exists.
class RevisionSearch {
 public:
  // Gets each key that may be in the response, in no particular order.
  using Visit = std::function<void(const KeyEntry&)>;

  // The reader sees all changes up to `revision`. `visit` decides about keys that changed later.
  RevisionSearch(const etcdserverpb::RangeRequest& request, std::int64_t revision,
                 WalkBudget& budget, Visit visit);

  // Returns true if the search takes care of the block. Otherwise the caller must visit its keys.
  bool take(const KeyTree::Block& block);
  // Visits the first keys of all blocks taken. Returns how many keys of these blocks exist at the
  // revision, and were never visited.
  std::int64_t finish();

 private:
  // The keys of one block that pass the filter, and that finish() has not reached yet.
  struct Candidates {
    std::int64_t position;  // of the next key in the response's order; lower comes first
    RevisionOrder::Slots slots;
    std::span<const RevisionOrder::SlotNumber> rest;
  };
  void visit(const KeyEntry& entry);
  const KeyEntry& next_of(const Candidates& candidates) const;
  void push(Candidates candidates);

  std::int64_t revision_;
  WalkBudget* budget_;
  Visit visit_;
  RevisionOrder::By by_;
  std::int64_t min_;
  std::int64_t max_;
  bool descends_;
  bool filters_;
  std::int64_t wanted_ = 0;  // how many first keys are needed; 0: all that pass the filter
  std::int64_t unvisited_ = 0;
  std::vector<Candidates> heap_;
};

}  // namespace conclave::mvcc
