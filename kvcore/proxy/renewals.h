#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "conclave/client/core/caller.h"
#include "conclave/client/core/renewer.h"
#include "conclave/proxy/upstream.h"

namespace conclave::proxy {

// Sends the lease renewals of all clients that share a token over one stream to the store.
//
// The store closes the stream if a client renews a lease without permission. To protect the other
// clients, the proxy then retries each renewal in flight on a separate stream and returns the
// result of the retry.
//
// Threads: the executor's tasks.
class Renewals {
 public:
  using Done = std::function<void(Result<Renewal> renewal)>;

  Renewals(const Upstream& upstream, client::Caller& caller);

  void renew(LeaseId lease, Done done);

 private:
  std::unique_ptr<client::Renewer> make_renewer() const;
  void renew_alone(LeaseId lease, Done done);

  const Upstream upstream_;
  client::Caller& caller_;
  std::unique_ptr<client::Renewer> shared_;
  std::map<std::uint64_t, std::unique_ptr<client::Renewer>> alone_;
  std::uint64_t last_alone_ = 0;
  std::vector<std::unique_ptr<client::Renewer>> finished_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace conclave::proxy
