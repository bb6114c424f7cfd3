#include "conclave/tls/revocation_gate.h"

#include <utility>

namespace conclave::tls {

// Checks the list again, because the list may have grown since the handshake, and because a resumed
// TLS session skips the certificate check.
RevocationGate::Pass::Pass(std::shared_ptr<RevocationGate> gate, CertificateFacts certificate,
                           std::function<void()> cut)
    : gate_(std::move(gate)), certificate_(std::move(certificate)), cut_(std::move(cut)) {
  const std::lock_guard lock(gate_->passes_mutex_);
  gate_->passes_.insert(this);
  cut_if_covered(*gate_->list());
}

RevocationGate::Pass::~Pass() {
  const std::lock_guard lock(gate_->passes_mutex_);
  gate_->passes_.erase(this);
}

void RevocationGate::Pass::cut_if_covered(const RevocationList& list) {
  if (is_revoked_ || list.covering(certificate_).empty()) return;
  is_revoked_ = true;
  cut_();
}

std::unique_ptr<RevocationGate::Pass> RevocationGate::admit(CertificateFacts certificate,
                                                            std::function<void()> cut) {
  return std::make_unique<Pass>(shared_from_this(), std::move(certificate), std::move(cut));
}

bool RevocationGate::enforce(const RevocationList& more) {
  const std::lock_guard lock(passes_mutex_);
  if (more.missing_from(*list()).empty()) return false;
  const auto grown = std::make_shared<RevocationList>(*list());
  grown->merge(more);
  {
    const std::lock_guard list_lock(list_mutex_);
    list_ = grown;
  }
  for (Pass* pass : passes_) pass->cut_if_covered(*grown);
  return true;
}

std::shared_ptr<const RevocationList> RevocationGate::list() const {
  const std::lock_guard lock(list_mutex_);
  return list_;
}

bool RevocationGate::would_cut_all(const RevocationList& list, const std::string& name) const {
  const std::lock_guard lock(passes_mutex_);
  bool has_any = false;
  for (const Pass* pass : passes_) {
    if (pass->is_revoked_ || pass->certificate_.name != name) continue;
    if (list.covering(pass->certificate_).empty()) return false;
    has_any = true;
  }
  return has_any;
}

}  // namespace conclave::tls
