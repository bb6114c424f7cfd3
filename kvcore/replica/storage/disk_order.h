#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "conclave/raft/log.h"
#include "conclave/replica/output.h"

namespace conclave::replica {

// Decides which writes to the log and the store may run next. The log and the store each have a
// thread, and finish their jobs independently. The replica's driver (the server or a simulation)
// asks this class which job to give them.
//
// A write that must be synced goes to the log at once. One that nobody waits for, such as a new
// commit index alone, goes along with the next that must be synced: so the log thread wakes half as
// often.
//
// A snapshot that replaces store and log is installed in this order:
//   1. the store commits everything that it was given before;
//   2. the store's files are exchanged, durably (take_exchange(), exchanged());
//   3. the log begins after the snapshot (take_log_writes());
//   4. the replaced files can be deleted, and another snapshot may come (complete_installation()).
// A member that ends between 2 and 3 finds a store that is ahead of its log, and begins the log
// anew. In the other order it would have lost the data of the old store.
//
// Pure; not thread-safe.
class DiskOrder {
 public:
  // Adds writes, in the order of the replica's outputs.
  void add(std::vector<Output::LogWrite> writes);

  // Returns the log position of a snapshot whose store is to be put in place; once for each
  // installation.
  std::optional<raft::LogPosition> take_exchange();
  void exchanged();

  // Whether there is a write that must be synced, and that may run now.
  bool wants_sync() const;
  // Returns the writes that may go to the log now, as one job with one sync at its end. It holds
  // them back until one needs a sync, unless `all` is set: use that when no later write will come.
  std::vector<Output::LogWrite> take_log_writes(bool all);

  // From add() until the log begins after the snapshot.
  bool is_installing() const { return installation_.has_value(); }
  // To be called when the log has synced everything up to this Ready. Returns whether that ends an
  // installation.
  bool complete_installation(std::uint64_t persisted_ready_number);

 private:
  enum class Stage { added, exchanging, exchanged };
  struct Installation {
    std::uint64_t ready_number = 0;
    raft::LogPosition position;
    Stage stage = Stage::added;
  };
  bool log_must_wait() const;

  std::vector<Output::LogWrite> writes_;
  std::optional<Installation> installation_;
};

// Whether any of these writes must be synced.
bool must_sync(const std::vector<Output::LogWrite>& writes);

}  // namespace conclave::replica
