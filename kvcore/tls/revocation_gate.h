#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <set>
#include <string>

#include "conclave/tls/revocation.h"

namespace conclave::tls {

// The revocations that this process enforces, and the open connections that a new one may cut.
//
// Thread-safe. Create it with std::make_shared.
class RevocationGate : public std::enable_shared_from_this<RevocationGate> {
 public:
  // Stands for one open connection, for as long as it lives.
  class Pass {
   public:
    Pass(std::shared_ptr<RevocationGate> gate, CertificateFacts certificate,
         std::function<void()> cut);
    ~Pass();
    Pass(const Pass&) = delete;
    Pass& operator=(const Pass&) = delete;

    // Once this is true, nothing that arrives on the connection may be carried out.
    bool is_revoked() const { return is_revoked_; }

   private:
    friend class RevocationGate;
    void cut_if_covered(const RevocationList& list);

    const std::shared_ptr<RevocationGate> gate_;
    const CertificateFacts certificate_;
    const std::function<void()> cut_;
    std::atomic<bool> is_revoked_{false};
  };

  // Calls `cut` once if the certificate is revoked: at once, or later on the thread that calls
  // enforce(), but never after the pass was destroyed. `cut` must not block, or destroy a pass.
  std::unique_ptr<Pass> admit(CertificateFacts certificate, std::function<void()> cut);

  // Adds the entries, and cuts the connections that they cover. Returns whether any was new.
  bool enforce(const RevocationList& more);
  std::shared_ptr<const RevocationList> list() const;

  // Whether there are open connections with this common name, and `list` covers them all.
  bool would_cut_all(const RevocationList& list, const std::string& name) const;

 private:
  // Handshakes take only this lock, so that they never wait for a `cut`.
  mutable std::mutex list_mutex_;
  std::shared_ptr<const RevocationList> list_ = std::make_shared<const RevocationList>();

  mutable std::mutex passes_mutex_;  // taken before list_mutex_
  std::set<Pass*> passes_;
};

}  // namespace conclave::tls
