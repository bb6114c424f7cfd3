#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <set>
#include <string>

#include "conclave/tls/revocation.h"

namespace conclave::tls {

// Holds the revocations that this process enforces, and closes open connections whose certificate
// is revoked. This class is thread-safe. Create it with std::make_shared.
class RevocationGate : public std::enable_shared_from_this<RevocationGate> {
 public:
  // Registers one open connection with the gate. Keep the Pass until the connection closes.
  class Pass {
   public:
    Pass(std::shared_ptr<RevocationGate> gate, CertificateFacts certificate,
         std::function<void()> cut);
    ~Pass();
    Pass(const Pass&) = delete;
    Pass& operator=(const Pass&) = delete;

    // Once this returns true, the server must not execute any more requests from the connection.
    bool is_revoked() const { return is_revoked_; }

   private:
    friend class RevocationGate;
    void cut_if_covered(const RevocationList& list);

    const std::shared_ptr<RevocationGate> gate_;
    const CertificateFacts certificate_;
    const std::function<void()> cut_;
    std::atomic<bool> is_revoked_{false};
  };

  // Registers a connection. If its certificate is revoked, `cut` is called once, either immediately
  // or from a later enforce(), unless the Pass is gone. `cut` must not block or destroy a Pass.
  std::unique_ptr<Pass> admit(CertificateFacts certificate, std::function<void()> cut);

  // Adds revocations, and closes the connections that they cover. Returns true if any was new.
  bool enforce(const RevocationList& more);
  std::shared_ptr<const RevocationList> list() const;

  // Returns true if this common name has open connections, and `list` revokes all of them.
  bool would_cut_all(const RevocationList& list, const std::string& name) const;

 private:
  // Handshakes take only this lock, so that they never wait for a `cut` callback.
  mutable std::mutex list_mutex_;
  std::shared_ptr<const RevocationList> list_ = std::make_shared<const RevocationList>();

  mutable std::mutex passes_mutex_;  // lock this before list_mutex_
  std::set<Pass*> passes_;
};

}  // namespace conclave::tls
