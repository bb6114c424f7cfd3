#pragma once

#include <cstdint>

#include "conclave/api/calls.h"

namespace conclave::front {

// Describes how large a response may become, judging by its request.
struct ResponseBounds {
  // The least that the call must reserve in its connection's ResponseWindow. It is 0 if the
  // response is short, or if the handler asks for memory while it builds the response.
  std::uint64_t reserved_bytes_min = 0;
  // True if the response has several ranges, and so may be larger than the store.
  bool may_repeat_keys = false;
};

// Pass the result of RequestHandler::asks_for_room() as `asks_for_room`.
ResponseBounds bounds_of(const api::AnyCall& call, bool asks_for_room);

}  // namespace conclave::front
