#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "conclave/semaphore/permit_terms.h"
#include "conclave/semaphore/step.h"

namespace conclave::semaphore {

// The semaphore's state at one revision, as far as the contender has read it. Most waiters read no
// holders or runs until they are first; PermitRequests::read_state() has the exceptions.
// Picture::holders and Picture::runs are filled only if an id or a failure budget needs them.
struct Reading : Picture {
  Level level = Level::outside;
  std::int64_t revision = 0;
  std::optional<Holder> own_holder{};
  // The create revisions of the contender's keys in the two queues, or 0 for a missing key.
  std::int64_t own_zone = 0;
  std::int64_t own_gate = 0;
  bool first = false;   // no waiter is ahead; at Level::outside, both queues are empty
  std::string older{};  // the next older waiter's key; not read at Level::outside
  std::int64_t older_count = 0;
  LeaseId older_lease = 0;
  std::vector<KeyValue> timers{};
  std::int64_t latest_pin_ms = 0;  // when a permit with the contender's id was last pinned
  // Only a try or a survey reads all older waiters, newest first, to see if there is room for all.
  std::map<std::string, Holder> ahead{};
  std::int64_t latest_admission = 0;  // the newest holder's create revision; only in a survey
  // The waiters that the first one at the gate might admit with itself: those at the gate, and then
  // those in the zones' queues.
  std::vector<KeyValue> behind{};

  enum class Accuracy : std::uint8_t {
    exact,
    too_high,  // `usage` may include holders that have left
    unusable,  // the contender has to read all holders before it decides anything
  };
  std::shared_ptr<HolderTable> table{};  // null if the holders were not read
  std::int64_t holder_count = 0;
  Usage usage{};
  std::set<std::string> released{};  // holders in `table` that `usage` leaves out
  Accuracy accuracy = Accuracy::exact;

  bool is_queued() const { return own_zone != 0 || own_gate != 0; }
};

// Builds the transactions of one contender, and parses their responses. Each transaction except a
// successful admission also reads the semaphore's state, so the next step needs no separate read.
// The store may apply a transaction late or twice. That is safe, because either its compares fail,
// or the session finds and removes the key that it creates.
class PermitRequests {
 public:
  explicit PermitRequests(const PermitConfig& config);

  // Names the contender's keys in the queues. A lower `revision` gives an earlier place. `limit`
  // is the limit that the contender's demand was checked against.
  void draw_ticket(std::int64_t revision, const StoredLimit& limit);
  // Whether the contender may admit others, and be admitted by them. draw_ticket() decides that.
  bool is_admissible() const { return most_behind_ >= 0; }
  std::int64_t most_behind() const { return most_behind_; }
  // Makes look(Level::zone) read the runs, too. Returns false if it does so already.
  bool start_reading_runs_in_zone() { return !std::exchange(runs_in_zone_, true); }
  // Makes the next requests surveys: behind other waiters, they also read those and all holders.
  void set_surveying(bool surveying) { is_surveying_ = surveying; }

  Request look(Level level) const;
  // Like look(Level::outside) if somebody waits, but cheaper, because it does not check that.
  Request look_at_limit() const;
  Request look_at_holder() const {
    return {.txn = {.success = {Get{.key = holder_key_}, Get{.key = stand_in_key(holder_key_)}}}};
  }
  Request enter() const;
  // Like enter(), for a contender that expects others ahead. If the entry succeeds,
  // it reads only the next older waiter, and may miss one whose ticket is much older than ours.
  Request enter_briefly() const;
  Request go_to_gate(const Reading& seen) const;
  Request leave_gate(const Reading& seen) const;
  // Stores the new holder, unless the limit has changed or somebody was admitted since `seen`.
  // So the holders' total weight never exceeds the limit in force at the latest admission.
  Request admit(const Reading& seen, const StoredLimit& limit, const PermitTerms& terms) const;
  // Turns the contender's reservation into its permit.
  Request confirm(const PermitTerms& terms) const;
  // Moves an earlier process's durable permit to this contender's key. Delayed requests that are
  // guarded by the old key then have no effect.
  Request take_over(const Holder& earlier, Run run, const Holder& own) const;
  Request count(const Reading& seen, const StoredLimit& limit,
                const std::vector<Run>& failed) const;
  Compare no_older_waiter(Level level) const;

  // Fails with Errc::refused if the response or the stored limit is malformed.
  Result<Reading> read(const Request& request, const TxnResult& response) const;
  const Run* own_run(const Reading& seen) const;

  const std::string& holder_key() const { return holder_key_; }
  const std::string& zone_key() const { return zone_key_; }  // empty without a zone
  const std::string& gate_key() const { return gate_key_; }
  Level first_level() const { return demand_.zone.empty() ? Level::gate : Level::zone; }
  const std::string& waiter_key(Level at) const {
    return at == Level::gate ? gate_key_ : zone_key_;
  }
  const std::string& receipt_key() const { return receipt_key_; }    // empty without a pin
  const std::string& zone_holders() const { return zone_holders_; }  // empty without a zone
  const Keys& keys() const { return keys_; }

 private:
  Request new_request(Request::Kind kind, Level level) const;
  Txn read_state(const Request& request) const;
  Get read_behind() const;
  Result<Reading> read_brief(const Request& request, const TxnResult& response) const;
  Result<void> note_limit(const GetResult& read, Reading& reading) const;
  bool reads_holders_if_behind(const Request& request) const;
  void note_holders(const Request& request, const GetResult& written, const GetResult& all,
                    Reading& reading) const;
  bool needs_details(const Reading& reading) const;
  void add_nobody_waits(std::vector<Compare>& compares) const;
  void add_pin_and_timer(std::vector<Op>& writes, const Holder& own, bool starts_timer) const;
  void add_holder(std::vector<Op>& writes, const PermitTerms& terms) const;
  Put put_waiter(Level level) const;
  Txn entry() const;
  void note_key(const KeyValue& kv, Reading& reading) const;
  Request or_look(Request::Kind kind, Level level, Txn txn) const;

  const PermitConfig& config_;
  const Demand& demand_ = config_.demand;
  Keys keys_{demand_.name};
  std::string run_id_{};
  std::string holder_key_{};
  std::string zone_key_{};
  std::string gate_key_{};
  std::string receipt_key_{};
  std::string zone_holders_{};
  std::string unstored_limit_{};   // the limit that draw_ticket() got, unless the store has it
  std::int64_t most_behind_ = -1;  // how many others the contender may admit; -1: not admissible
  std::int64_t reads_zones_until_ = 0;  // the revision until which it reads the zones' queues
  bool runs_in_zone_ = false;
  bool is_surveying_ = false;
};

}  // namespace conclave::semaphore
