#pragma once

#include <chrono>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "conclave/tasks/entries.h"
#include "conclave/tasks/worker.h"

#include "tests/sim/recipes/simulation.h"

namespace conclave::sim {

// What all users of the queue have agreed on.
struct QueueRules {
  std::string name = "q";
  std::int64_t retries = 3;
  std::chrono::milliseconds retry_pause{200};
  std::int64_t max_backlog = 1'000'000;
  tasks::DoneBounds done_bounds{};
  Duration clock_error_max{};  // of each wall clock, in either direction
  // How long a handle may stay valid without its claim. A watch may break several times in a row.
  Duration loss_noticed_within = std::chrono::seconds(20);
  bool has_groups = false;  // some workers have many threads, with or without `group_starts`
};

// Checks the promises of a task queue. It compares each revision of the store, read as KEYS.md
// describes it, with what the queue's users have asked for and have been told.
//
// Ids repeat, so each task that a producer offers must have a payload of its own.
class TasksChecker {
 public:
  TasksChecker(Simulation& simulation, QueueRules rules);

  const QueueRules& rules() const { return rules_; }
  const tasks::Keys& keys() const { return keys_; }

  // The store.
  void changed(const std::vector<Event>& events);
  void backed_up() { backup_ = ledger_; }
  void restored(bool same_id);
  void filled() { was_full_ = true; }
  // Carries out an operator's retry or removal, if its compares still hold.
  void operate(const Txn& txn);

  // Producers. adds() returns the number of the call.
  std::size_t adds(const std::vector<NewTask>& tasks, bool skip_done);
  void added(std::size_t call, const AddReport& report);

  // Workers. A worker is named by the executor of its process.
  void works_under(LeaseId lease, const SimExecutor& process, bool group_starts) {
    owners_[lease] = &process;
    if (group_starts) grouping_leases_.insert(lease);
  }
  void dies(const SimExecutor& process);
  void found_empty(Instant asked_at);
  void granted(const std::shared_ptr<tasks::Attempt>& attempt, const SimExecutor& process);
  // Returns the checkpoint to save.
  std::string saves(const tasks::Attempt& attempt);
  void saved(const std::string& checkpoint, const Result<void>& result);
  // The write that a finish may carry.
  static Put result_of(const tasks::Attempt& attempt);
  void ends(const tasks::Attempt& attempt, const tasks::End& end);
  void ended(const tasks::Attempt& attempt, const Result<TxnResult>& result);
  void hangs(const tasks::Attempt& attempt);
  void drops(const tasks::Attempt& attempt);

  void check_handles();
  // Whether a worker that looked now would have to start a task.
  bool has_task_to_start() const;
  // The id of a task that has neither finished nor been set aside.
  std::optional<std::string> unfinished_task() const;
  // Call it when all survivors have had the time to give their attempts back.
  void check_failed_tasks();

 private:
  struct RunId {
    std::string claim;
    std::int64_t fence = 0;
    auto operator<=>(const RunId&) const = default;
  };
  enum class Fate : std::uint8_t { running, finished, failed, put_back, expired, removed };

  // An attempt, as the store has seen it.
  struct Run {
    RunId id;
    LeaseId lease = 0;
    Fate fate = Fate::running;
    Instant ended_at{};
    std::optional<std::string> checkpoint{};  // at its start
    std::int64_t number_min = 0;
    std::int64_t number_max = 0;
    bool is_forgiven = false;  // by an operator's retry
    bool is_restored = false;  // so it may count or not
  };
  struct History {
    std::string id;
    std::int64_t added_revision = 0;
    std::vector<Run> runs{};
    std::optional<std::string> checkpoint{};
    std::int64_t first_since =
        0;                    // the revision from which it goes before new tasks; 0: it does not
    bool is_hurried = false;  // an operator has ended its pause
  };
  // All that a restore takes back.
  struct Ledger {
    std::map<std::string, History> histories;     // by payload
    std::map<std::string, std::string> payloads;  // of the tasks in the queue, by id
    std::map<std::string, tasks::Record> records;
    std::map<std::string, std::string> claims;   // the payload, by key
    std::map<std::string, Instant> finished_at;  // by id, if the queue has to remember that
    std::set<std::string> reserved;              // the claims that have no task yet
    std::set<std::int64_t> fences;               // of workers without `group_starts`
    std::int64_t last_start = 0;         // the revision of the last start before this revision
    std::int64_t generation_starts = 0;  // the starts that the generation of done/ has to count
    std::int64_t stale_start = 0;  // the revision of a batch/start that was read before a restore
    std::int64_t departures = 0;   // tasks that have finished or were removed
  };

  // An attempt, as its worker has seen it.
  struct Use {
    std::optional<tasks::End> end{};  // of the latest call, unless that has written nothing
    Instant first_end_at = Instant::max();
    bool is_granted = false;
    bool is_death = false;
    bool may_count = false;
    bool has_finished = false;
    std::uint64_t incarnation = 0;  // of the store at its start
  };
  struct Handle {
    std::shared_ptr<tasks::Attempt> attempt;
    const SimExecutor* process;
    Instant must_end_by = Instant::max();
  };
  struct Offer {
    std::size_t call = 0;
    std::size_t index = 0;
    bool was_stored = false;
    bool is_refused = false;
    Instant acknowledged_at = Instant::max();
  };
  struct Call {
    std::vector<NewTask> tasks;
    bool skip_done = false;
    Instant began{};
  };
  struct Save {
    RunId run;
    bool was_stored = false;
    bool is_refused = false;
  };

  static RunId id_of(const tasks::Attempt& attempt);
  Instant now() const { return simulation_.world.now(); }
  void fail(const std::string& what) { simulation_.fail(what); }
  const KeyValue* find(const std::string& key) const;
  History& history_of(const std::string& id);
  Run* find_run(const tasks::Attempt& attempt);
  bool has_room(std::size_t running) const;
  bool must_count(const Run& run);
  bool may_count(const Run& run);

  void on_arrival(const std::string& id, std::int64_t revision);
  void on_record(const std::string& id, const KeyValue& kv);
  void on_checkpoint(const std::string& id, const std::string& checkpoint);
  void on_claim_gone(const std::string& claim, const std::vector<Event>& events);
  void on_departure(const std::string& id, const std::vector<Event>& events);
  void on_start(const KeyValue& claim);
  void check_turn(const std::string& id);
  void check_pause(const History& history, std::int64_t used);
  void check_group(const std::vector<Event>& events);
  void check_keys();
  void check_reservations();
  void check_batch();
  void on_yield(History& history);

  Simulation& simulation_;
  const QueueRules rules_;
  const tasks::Keys keys_;
  Ledger ledger_;
  Ledger backup_;
  bool is_operating_ = false;
  bool was_full_ = false;
  Instant restored_at_ = Instant::min();
  std::map<std::size_t, std::int64_t> first_writes_;  // since then, by call
  Instant last_empty_ = Instant::max();               // max: no task is unfinished now

  std::vector<Call> calls_;
  std::map<std::string, Offer> offers_;         // by payload
  std::map<std::string, Instant> last_queued_;  // by id; max: it is in the queue now
  std::set<std::string> finished_ids_;
  std::map<LeaseId, const SimExecutor*> owners_;
  std::set<LeaseId> grouping_leases_;
  std::set<const SimExecutor*> dead_;
  std::map<RunId, Use> uses_;
  std::vector<Handle> handles_;
  std::vector<Save> saves_;  // a checkpoint is an index
};

}  // namespace conclave::sim
