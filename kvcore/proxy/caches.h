#pragma once

#include <string>
#include <utility>

#include "conclave/api/rpc.pb.h"
#include "conclave/proxy/logins.h"
#include "conclave/proxy/read_cache.h"

namespace conclave::proxy {

// The proxy's caches of responses from the store. Not thread-safe.
class Caches {
 public:
  Caches(Duration read_age_max, std::string secret)
      : reads(read_age_max), logins(std::move(secret)) {}

  void note(const etcdserverpb::ResponseHeader& header) {
    const bool is_same_store = header.cluster_id() == header_.cluster_id();
    if (header.revision() == 0 || (is_same_store && header.revision() < header_.revision())) return;
    header_ = header;
  }
  // Call this when the store has gone back to an older revision, as after a restore.
  void reset(const etcdserverpb::ResponseHeader& header) {
    header_ = header;
    reads.clear();
  }
  // The header with the highest revision seen from the store. The proxy puts it in responses that
  // it generates itself.
  const etcdserverpb::ResponseHeader& header() const { return header_; }

  ReadCache reads;
  Logins logins;

 private:
  etcdserverpb::ResponseHeader header_;
};

}  // namespace conclave::proxy
