#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <variant>

#include "conclave/base/clock.h"
#include "conclave/base/error.h"
#include "conclave/store/types.h"

namespace conclave::semaphore {

class HolderTable;

// Which queue a waiter is in: none (`outside`), its zone's queue, or the global queue (`gate`).
enum class Level : std::uint8_t { outside, zone, gate };

struct Request {
  // `entry` adds the waiter to its first queue, `gate` adds a zone's first waiter to the global
  // queue, and `admission` takes the permit by creating the holder's key.
  enum class Kind : std::uint8_t { read, entry, gate, admission, other_write };
  Kind kind = Kind::read;
  Level level = Level::outside;  // the queue that the transaction reads
  Txn txn{};
  std::string batch_end{};  // for a batch: the global queue key of its newest waiter
  bool is_brief = false;    // reads one key at most; a full read follows if it fails
  bool is_survey = false;   // the transaction also reads all holders and all waiters ahead
  // If set, the transaction reads only the holders that were written after `known_revision`. This
  // table supplies the other holders.
  std::shared_ptr<HolderTable> known_holders{};
  std::int64_t known_revision = 0;
  std::int64_t session_revision = 0;  // SessionCache::revision when the request was sent
};

// Describes what keeps a contender from getting its permit. acquire() waits until `key` is deleted.
// try_acquire() waits only for Kind::older_waiter, and fails with would_block for the other kinds.
struct Obstacle {
  // `limit` means that the semaphore is full or frozen, so a change of the limit may also help.
  enum class Kind : std::uint8_t { older_waiter, holder_of_same_id, limit };
  Kind kind = Kind::limit;
  std::string why{};  // for the error message of try_acquire(), such as "is full"
  // The key to watch. With Kind::limit, this is the prefix of the holder keys. It is empty if there
  // is nothing to watch, for example because the semaphore is frozen.
  std::string key{};
  Instant recheck_at = Instant::max();  // when to read the store again even if no key has changed
};

using Step = std::variant<Request, Obstacle, Error>;

}  // namespace conclave::semaphore
