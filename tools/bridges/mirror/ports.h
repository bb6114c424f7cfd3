#pragma once

#include <cstdint>
#include <string>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/store/store.h"

namespace conclave::mirror {

// All that a mirror knows of the world. The command implements these ports with a Client and the
// real clock, the simulation with a model of the store and virtual time.

// One cluster. Each call blocks for `timeout` at most; errors are those of store/store.h.
class Link {
 public:
  virtual ~Link() = default;

  virtual std::uint64_t cluster_id() = 0;  // of the last answer
  virtual Result<GetResult> get(const Get& get, Duration timeout) = 0;
  virtual Result<PutResult> put(const Put& put, Duration timeout) = 0;
  virtual Result<TxnResult> txn(const Txn& txn, Duration timeout) = 0;
  virtual Result<Grant> grant(LeaseId id, Duration ttl, Duration timeout) = 0;
  virtual Result<Renewal> renew(LeaseId id, Duration timeout) = 0;
  virtual Result<LeaseInfo> lease_info(LeaseId id, Duration timeout) = 0;

  // The next notice of the present watch. If there is no watch, it begins `watch` first. Errors:
  // timed_out: there is no notice; any other: the watch has failed, and is to be stopped.
  virtual Result<WatchNotice> next(const Watch& watch, Duration timeout) = 0;
  // Ends the present watch, if there is one, and drops its notices.
  virtual void stop_watch() = 0;
};

class Process {
 public:
  virtual ~Process() = default;

  virtual Instant now() = 0;
  // Whether a signal has asked for the end. All blocking calls return at once from then on.
  virtual bool is_stopped() = 0;
  virtual void pause(Duration time) = 0;
  // A line for the operator: about something that is wrong, or about what goes well.
  virtual void warn(const std::string& line) = 0;
  virtual void inform(const std::string& line) = 0;
};

}  // namespace conclave::mirror
