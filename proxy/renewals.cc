#include "conclave/proxy/renewals.h"

#include <utility>

namespace conclave::proxy {
namespace {

constexpr Duration kRenewalDialTimeout = std::chrono::seconds(2);
// After this time a client that still waits is told that there is no answer, and may go to another
// server.
constexpr Duration kRenewalPatience = std::chrono::seconds(8);

}  // namespace

Renewals::Renewals(const Lines& lines, client::Caller& caller)
    : lines_(lines), caller_(caller), shared_(make_renewer()) {}

std::unique_ptr<client::Renewer> Renewals::make_renewer() const {
  return std::make_unique<client::Renewer>(lines_.executor, lines_.endpoints, lines_.dialer,
                                           caller_, lines_.random, kRenewalDialTimeout);
}

void Renewals::renew(LeaseId lease, Done done) {
  shared_->renew(lease, lines_.executor.now() + kRenewalPatience,
                 [this, lease, done = std::move(done)](Result<Renewal> renewal) mutable {
                   const bool refused = !renewal && renewal.error().code == Errc::permission_denied;
                   if (refused) return renew_alone(lease, std::move(done));
                   done(std::move(renewal));
                 });
}

void Renewals::renew_alone(LeaseId lease, Done done) {
  const std::uint64_t number = ++last_alone_;
  client::Renewer& renewer = *alone_.emplace(number, make_renewer()).first->second;
  renewer.renew(lease, lines_.executor.now() + kRenewalPatience,
                [this, number, done = std::move(done)](Result<Renewal> renewal) {
                  // Defer the renewer's destruction, since this is its own callback. finished_ owns
                  // it meanwhile, so that it cannot outlive the dialer.
                  finished_.push_back(std::move(alone_.extract(number).mapped()));
                  lines_.executor.post([this, alive = std::weak_ptr(alive_)] {
                    if (!alive.expired()) finished_.clear();
                  });
                  done(std::move(renewal));
                });
}

}  // namespace conclave::proxy
