#include "conclave/front/memory/call_room.h"

#include <utility>

#include <google/protobuf/arena.h>

#include "conclave/front/grpc/packed_ranges.h"

namespace conclave::front {

std::uint64_t CallRoom::object_bytes() const {
  const google::protobuf::Arena* arena = response_.GetArena();
  return arena != nullptr ? arena->SpaceAllocated() : 0;
}

CallRoom::Verdict CallRoom::ask() const {
  if (is_closed_.load(std::memory_order_relaxed) || is_too_large()) return Verdict::refuse;
  return share_.may_grow(&overcommit_) ? Verdict::go : Verdict::wait;
}

void CallRoom::grew(std::uint64_t bytes, bool is_complete) {
  if (!is_complete && response_.GetArena() != nullptr) {
    is_packed_ =
        is_packed_ || (bytes >= kPackedBytesMin && response_.ByteSizeLong() >= kPackedBytesMin);
    if (is_packed_) pack_ranges(response_);
  }
  // After its first part, a write's response may queue behind the client's other responses. If the
  // queued response overcommitted the budget, the responses would wait for each other forever.
  const bool may_queue = !is_complete && charge_.bytes() == 0;
  charge_.set(bytes + object_bytes());
  if (bytes >= kShortBytes && !may_queue) share_.note_growth(&overcommit_, charge_.bytes());
}

void CallRoom::add_packed(std::string&& fields) {
  is_packed_ = true;
  add_packed_records(response_, std::move(fields));
}

void CallRoom::start_over() {
  free_ranges(response_);
  is_packed_ = false;
  charge_.set(object_bytes());
  share_.end_overcommit(&overcommit_);
}

bool CallRoom::is_long() const {
  constexpr std::uint64_t kLongBytes = 1 << 20;
  return charge_.bytes() >= kLongBytes || object_bytes() >= kLongBytes;
}

void CallRoom::release() {
  share_.note_completion(&overcommit_);
  charge_.set(0);
}

}  // namespace conclave::front
