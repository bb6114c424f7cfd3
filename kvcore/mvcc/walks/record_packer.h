#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>

#include "conclave/api/response_room.h"
#include "conclave/mvcc/revision.h"
#include "conclave/mvcc/storage.h"

namespace conclave::mvcc {

class Store;

// Copies stored records into a RangeResponse without decoding them, which works because they are
// stored in the wire format. `store` and `room` must outlive this object.
class RecordPacker {
 public:
  RecordPacker(const Store& store, api::ResponseRoom& room) : store_(store), room_(room) {}

  // Adds the record at `revision`, and returns its size, or nullopt if the store has failed. This
  // thread must not use the store's storage for anything else until it calls end_step().
  std::optional<std::size_t> add(Revision revision);
  void end_step();

 private:
  void end_chunk();

  const Store& store_;
  api::ResponseRoom& room_;
  std::unique_ptr<Storage::Lookup> lookup_;
  std::string chunk_;
};

}  // namespace conclave::mvcc
