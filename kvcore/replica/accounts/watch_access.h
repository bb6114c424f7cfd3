#pragma once

#include "conclave/replica/accounts/callers.h"
#include "conclave/replica/core.h"
#include "conclave/watch/streams.h"

namespace conclave::replica {

// Lets clients watch only the keys that they may read.
class WatchAccess {
 public:
  WatchAccess(const Core& core, Callers& callers, watch::Streams& watches)
      : core_(core), callers_(callers), watches_(watches) {}

  // See Replica::watch() and Replica::cancel_watch().
  void create(watch::StreamId stream, etcdserverpb::WatchCreateRequest request,
              const api::Credentials* credentials, Instant now);
  void cancel(watch::StreamId stream, std::int64_t watch_id, const api::Credentials* credentials,
              Instant now);
  // Cancels the watchers of users who have lost permission to read the range, or whose password has
  // changed. etcd lets such watchers continue.
  void check_watchers();

 private:
  void create_if_allowed(watch::StreamId stream, const etcdserverpb::WatchCreateRequest& request,
                         const api::Credentials* credentials, Instant now);

  const Core& core_;
  Callers& callers_;
  watch::Streams& watches_;
};

}  // namespace conclave::replica
