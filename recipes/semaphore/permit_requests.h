#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/semaphore/admission.h"
#include "conclave/semaphore/entries.h"
#include "conclave/store/types.h"

namespace conclave::semaphore {

// The queue in which a contender stands.
enum class Level : std::uint8_t {
  outside,  // it has no key yet
  zone,     // in the queue of its zone
  gate,
};

// The part of the semaphore's state that look() has read, at one revision.
//
// The first contender reads all holders and runs, or only its zone's holders at Level::zone. A
// contender with an id that is at Level::outside and not first reads all holders and its own run.
// A try that is not first reads all holders and runs, and the waiters.
struct Reading : Picture {
  std::int64_t revision = 0;
  std::optional<Holder> own_holder{};  // the contender's own
  // Create revisions of its other keys; 0: it does not exist.
  std::int64_t own_zone = 0;
  std::int64_t own_gate = 0;
  // No older waiter is at this level. At Level::outside: the gate and the zone have no waiters.
  bool first = false;
  std::string older{};  // the predecessor's key, unless `first`; not read at Level::outside
  std::int64_t older_count = 0;
  LeaseId older_lease = 0;
  std::vector<KeyValue> timers{};  // of those holders, at least
  std::int64_t latest_pin_ms = 0;  // of the contender's id; read only by a pinned contender
  // For a try: the older waiters at the gate and in its zone, by ticket, as the holders that they
  // will become. Only the weight is known, and the zone if it is the contender's.
  std::map<std::string, Holder> ahead{};
};

// The transactions of one contender. If the conditions of a transaction do not hold, it reads the
// state instead of writing; a transaction that changes the contender's place reads the state in any
// case. So every answer tells the machine how to go on.
//
// The store may apply any of them late or twice. That is safe: either its conditions fail, or the
// session finds and removes the key that it creates.
class PermitRequests {
 public:
  PermitRequests(Demand demand, LeaseId lease, std::uint64_t nonce, bool is_try = false);

  // Names the contender's keys. `revision`: that of the first reading.
  void draw_ticket(std::int64_t revision);

  // From now on the first of a zone reads the runs, too.
  void read_runs_in_zone() { runs_in_zone_ = true; }
  bool reads_runs_in_zone() const { return runs_in_zone_; }

  Txn look(Level level) const;
  // Admits a contender that has no key yet, because nobody waits. It becomes the holder `own`.
  Txn admit_at_once(const Reading& seen, const StoredLimit& limit, const Holder& own) const;
  Txn enter() const;
  Txn go_to_gate(const Reading& seen) const;
  Txn leave_gate(const Reading& seen) const;
  Txn admit(const Reading& seen, const StoredLimit& limit, const Holder& own) const;
  // The same after events have shown that the holders `left` have gone since the reading, which
  // lacks them. It compares that they have, and that no older waiter has come to the gate.
  Txn admit_after(const std::vector<std::string>& left, const Reading& seen,
                  const StoredLimit& limit, const Holder& own) const;
  // Moves an earlier process's durable permit to this contender's key. Delayed requests that are
  // guarded by the old key then have no effect.
  Txn take_over(const Holder& earlier, Run run, const Holder& own) const;
  // Stores the failures as counted.
  Txn count(Level level, const Reading& seen, const StoredLimit& limit,
            const std::vector<Run>& failures) const;
  Txn look_at_holder() const;

  // Parses the response to look(level). Pass the store's `revision`, since nested responses carry
  // none. Errc::refused: the response or the stored limit is malformed.
  Result<Reading> read(Level level, const TxnResult& answer, std::int64_t revision) const;

  Level entry_level() const { return demand_.zone.empty() ? Level::gate : Level::zone; }
  const std::string& holder_key() const { return holder_key_; }
  const std::string& zone_key() const { return zone_key_; }  // empty without a zone
  const std::string& gate_key() const { return gate_key_; }
  const std::string& run_id() const { return run_id_; }
  const std::string& receipt_key() const { return receipt_key_; }  // empty without a pin
  const Keys& keys() const { return keys_; }

 private:
  std::vector<Compare> as_read(const Reading& seen) const;
  std::vector<Op> admission(const StoredLimit& limit, const Holder& own) const;
  void add_pin_and_timer(std::vector<Op>& writes, const Holder& own, bool starts_timer) const;
  std::string waiting() const;
  void note_waiter(Level level, const KeyValue& kv, Reading& reading) const;
  Txn or_look(Level level, std::vector<Compare> compares, std::vector<Op> success) const;

  Demand demand_;
  LeaseId lease_;
  std::uint64_t nonce_;
  bool is_try_;
  Keys keys_;
  std::string run_id_{};
  std::string holder_key_{};
  std::string zone_key_{};
  std::string gate_key_{};
  std::string receipt_key_{};
  bool runs_in_zone_ = false;
};

}  // namespace conclave::semaphore
