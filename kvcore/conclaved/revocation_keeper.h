#pragma once

#include <atomic>
#include <ctime>
#include <filesystem>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "conclave/api/calls.h"
#include "conclave/base/os/work_thread.h"
#include "conclave/base/result.h"
#include "conclave/conclaved/flags.h"
#include "conclave/conclaved/log.h"
#include "conclave/front/request_handler.h"
#include "conclave/tls/revocation_gate.h"

namespace conclave::server {

// Keeps three copies of the certificate revocations in sync: the roles in the store, a file in the
// data directory, and the list that the ports enforce. It also reads --revocation-file, which is a
// proxy's only source of revocations. See tls/REVOCATION.md.
//
// load() and check() read files, and must be called on the same thread. The other methods are
// thread-safe and do not block. This object must outlive the node and the ports.
class RevocationKeeper {
 public:
  // Changes `config` so that all ports enforce this object's revocations.
  RevocationKeeper(Config& config, Log& log);

  // Reads the revocation files, or fails with Errc::io. Call this before any port starts serving.
  Result<void> load();
  // Rereads --revocation-file, retries a failed write of the data directory's file, and asks `node`
  // to store the revocations that the store lacks. `node` is null for a proxy, and while it
  // is not ready. `own_certificates` are the certificates that this server presents, in PEM form.
  void check(front::RequestHandler* node, const std::vector<std::string>& own_certificates);

  // Enforces and saves the revocations among `roles`, which must name all roles in the store.
  void learn(const std::vector<std::string>& roles);
  // Fails with Errc::refused if `call` must not add or delete a revocation's role.
  Result<void> check_change(const api::AnyCall& call,
                            const std::vector<std::string>& own_certificates,
                            std::time_t now) const;

  // Adds this server's revocation report and its warnings about revocations to `status`.
  void describe(std::vector<std::string> own_certificates,
                etcdserverpb::StatusResponse& status) const;

 private:
  Result<void> read_given();
  void save();
  void store_missing(front::RequestHandler& node);
  // Sets `trouble`, which is one of the three fields below, and logs `text` if it has changed.
  void note_trouble(std::string& trouble, const std::string& text);

  Log& log_;
  const bool is_proxy_;
  const bool checks_clients_;               // true if clients must present a certificate
  const std::filesystem::path given_path_;  // the path in --revocation-file, or empty
  const std::filesystem::path kept_path_;
  const std::shared_ptr<tls::RevocationGate> gate_ = std::make_shared<tls::RevocationGate>();
  std::atomic<std::size_t> unanswered_{0};  // the number of pending requests from store_missing()

  mutable std::mutex mutex_;
  tls::RevocationList stored_;  // the revocations that the store has as roles
  tls::RevocationList saved_;   // the revocations that are in the data directory's file
  std::string read_trouble_;
  std::string write_trouble_;
  std::string own_trouble_;  // a warning if this server's own certificate is revoked

  WorkThread writer_;  // last, so that its jobs end before the other members are destroyed
};

}  // namespace conclave::server
