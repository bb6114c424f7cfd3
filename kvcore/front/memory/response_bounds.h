#pragma once

#include <cstdint>

#include "conclave/api/calls.h"

namespace conclave::front {

// What a request tells about the size of its response.
struct ResponseBounds {
  // What the call reserves at least in its connection's ResponseWindow. 0: it needs no place there,
  // since its response is short, or the handler asks for room while it makes it.
  std::uint64_t reserved_bytes_min = 0;
  // The response has several ranges, and so may be larger than the store.
  bool may_repeat_keys = false;
};

// `asks_for_room`: see RequestHandler.
ResponseBounds bounds_of(const api::AnyCall& call, bool asks_for_room);

}  // namespace conclave::front
