#pragma once

#include <cstdint>

#include "conclave/mvcc/watch_hub.h"

namespace conclave::mvcc {

// Appends one event of a WatchResponse; if asked for, with prev_kv as far as the store has it.
void encode_event(const mvccpb::Event& event, bool with_previous, const Store& store,
                  EncodedEvents& encoded);

// Encodes the piece's events for a WatchResponse, with prev_kv if the watcher asked for it and the
// store still has it (so call this soon after take()). Each event is encoded once, however many
// watchers get it, unless its revision is too large to keep the encoded copy.
//
// Stops after the event that exceeds `bytes_max`, so the result can be longer than that.
SharedEncoding encode_events(const WatchPiece& piece, const WatchSpec& spec, const Store& store,
                             std::uint64_t bytes_max = UINT64_MAX);

}  // namespace conclave::mvcc
