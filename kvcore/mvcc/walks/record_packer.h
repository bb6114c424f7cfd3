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

// Gives records to the room of a RangeResponse as they are stored, which is the wire's form. That
// saves decoding and encoding each. Store and room must outlive it.
class RecordPacker {
 public:
  RecordPacker(const Store& store, api::ResponseRoom& room) : store_(store), room_(room) {}

  // Returns the size of the record; nothing if the store has failed. Until end_step(), nothing else
  // may use the store's storage on this thread.
  std::optional<std::size_t> add(Revision revision);
  void end_step();

 private:
  void end_piece();

  const Store& store_;
  api::ResponseRoom& room_;
  std::unique_ptr<Storage::Lookup> lookup_;
  std::string piece_;
};

}  // namespace conclave::mvcc
