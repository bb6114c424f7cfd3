#include "conclave/tls/client_certificates.h"

#include <algorithm>

namespace conclave::tls {
namespace {

constexpr std::time_t kRemembered_s = std::time_t{25} * 60 * 60;

}  // namespace

std::shared_ptr<const void> ClientCertificates::note(Shown shown) {
  const std::lock_guard lock(mutex_);
  std::shared_ptr<Shown>& client = clients_[{shown.name, shown.host}];
  if (!client) client = std::make_shared<Shown>();
  *client = std::move(shown);
  return client;
}

std::vector<ClientCertificates::Shown> ClientCertificates::expiring(std::time_t now) {
  const std::lock_guard lock(mutex_);
  std::erase_if(clients_, [now](const auto& entry) {
    const Shown& shown = *entry.second;
    const std::time_t until = shown.at + std::min(kRemembered_s, shown.validity.lifetime_s / 4);
    return entry.second.use_count() == 1 && (!shown.validity.expires_soon(shown.at) || now > until);
  });
  std::vector<Shown> due;
  for (const auto& [client, shown] : clients_) {
    if (shown->validity.expires_soon(now)) due.push_back(*shown);
  }
  std::ranges::stable_sort(due, {}, [](const Shown& one) { return one.validity.not_after; });
  return due;
}

}  // namespace conclave::tls
