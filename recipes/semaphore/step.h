#pragma once

#include <cstdint>
#include <string>
#include <variant>

#include "conclave/base/clock.h"
#include "conclave/base/error.h"
#include "conclave/store/types.h"

namespace conclave::semaphore {

// The queue that a contender is in: none, its zone's, or the queue that all zones share (the gate).
enum class Level : std::uint8_t { outside, zone, gate };

struct Request {
  // `entry` joins the first queue, `gate` joins the shared queue from a zone's queue, and
  // `admission` creates the holder's key.
  enum class Kind : std::uint8_t { read, entry, gate, admission, other_write };
  Kind kind = Kind::read;
  Level level = Level::outside;  // the queue that the transaction reads
  Txn txn{};
};

// What keeps a contender from getting its permit. The contender waits until `key` is deleted.
struct Obstacle {
  // `limit` means that the semaphore is full or frozen, so a change of the limit may also help.
  enum class Kind : std::uint8_t { older_waiter, holder_of_same_id, limit };
  Kind kind = Kind::limit;
  std::string why{};  // for the error message of try_acquire(), such as "is full"
  std::string key{};  // for Kind::limit, the prefix of the holders' keys, or empty if frozen
  Instant recheck_at = Instant::max();  // when to read the store again even if no key has changed
};

// What a contender does next: send a request, wait, or give up with an error.
using Step = std::variant<Request, Obstacle, Error>;

}  // namespace conclave::semaphore
