#pragma once

#include <cstdint>
#include <string>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/store/store.h"

namespace conclave::mirror {

// The interfaces through which a mirror reaches the outside world. The command implements them with
// a Client and the real clock. The simulation uses a model of the store and virtual time.

// A connection to one cluster. Calls block for at most `timeout`. See store/store.h for errors.
class Link {
 public:
  virtual ~Link() = default;

  virtual std::uint64_t cluster_id() = 0;  // returns the cluster id from the latest response
  virtual Result<GetResult> get(const Get& get, Duration timeout) = 0;
  virtual Result<PutResult> put(const Put& put, Duration timeout) = 0;
  virtual Result<TxnResult> txn(const Txn& txn, Duration timeout) = 0;
  virtual Result<Grant> grant(LeaseId id, Duration ttl, Duration timeout) = 0;
  virtual Result<Renewal> renew(LeaseId id, Duration timeout) = 0;
  virtual Result<LeaseInfo> lease_info(LeaseId id, Duration timeout) = 0;

  // Returns the next notice of the current watch, or timed_out. Starts `watch` if no watch is
  // running. After any other error, the watch has failed and the caller must call stop_watch().
  virtual Result<WatchNotice> next(const Watch& watch, Duration timeout) = 0;
  virtual void stop_watch() = 0;
};

class Process {
 public:
  virtual ~Process() = default;

  virtual Instant now() = 0;
  // Returns true once a signal has stopped the mirror. All blocking calls then return at once.
  virtual bool is_stopped() = 0;
  virtual void pause(Duration time) = 0;
  // These log a line for the operator: warn() for a problem, and inform() for normal progress.
  virtual void warn(const std::string& line) = 0;
  virtual void inform(const std::string& line) = 0;
};

}  // namespace conclave::mirror
