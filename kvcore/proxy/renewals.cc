#include "conclave/proxy/renewals.h"

#include <utility>

namespace conclave::proxy {
namespace {

constexpr Duration kRenewalDialTimeout = std::chrono::seconds(2);
// After this time a client that still waits is told that there is no answer, and may go to another
// server.
constexpr Duration kRenewalTimeout = std::chrono::seconds(8);

}  // namespace

Renewals::Renewals(const Upstream& upstream, client::Caller& caller)
    : upstream_(upstream), caller_(caller), shared_(make_renewer()) {}

std::unique_ptr<client::Renewer> Renewals::make_renewer() const {
  return std::make_unique<client::Renewer>(upstream_.executor, upstream_.endpoints,
                                           upstream_.dialer, caller_, upstream_.random,
                                           kRenewalDialTimeout);
}

void Renewals::renew(LeaseId lease, Done done) {
  shared_->renew(lease, upstream_.executor.now() + kRenewalTimeout,
                 [this, lease, done = std::move(done)](Result<Renewal> renewal) mutable {
                   const bool refused = !renewal && renewal.error().code == Errc::permission_denied;
                   if (refused) return renew_alone(lease, std::move(done));
                   done(std::move(renewal));
                 });
}

void Renewals::renew_alone(LeaseId lease, Done done) {
  const std::uint64_t number = ++last_alone_;
  client::Renewer& renewer = *alone_.emplace(number, make_renewer()).first->second;
  renewer.renew(lease, upstream_.executor.now() + kRenewalTimeout,
                [this, number, done = std::move(done)](Result<Renewal> renewal) {
                  // Defer the renewer's destruction, since this is its own callback. finished_ owns
                  // it meanwhile, so that it cannot outlive the dialer.
                  finished_.push_back(std::move(alone_.extract(number).mapped()));
                  upstream_.executor.post([this, alive = std::weak_ptr(alive_)] {
                    if (!alive.expired()) finished_.clear();
                  });
                  done(std::move(renewal));
                });
}

}  // namespace conclave::proxy
