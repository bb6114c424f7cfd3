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

// Keeps three copies of the revocations in step: the roles in the store, the file in the data
// directory, and what the ports enforce. It also reads --revocation-file. A proxy has only that
// file. See tls/REVOCATION.md.
//
// Threads: load() and check() read files, and belong to one thread. The other methods may be called
// on any thread, and do not block. This object must outlive the node and the ports.
class RevocationKeeper {
 public:
  // Changes `config` so that all ports enforce what this object knows.
  RevocationKeeper(Config& config, Log& log);

  // Reads the files. Call it before any port serves. Errors: Errc::io, naming the file.
  Result<void> load();
  // Reads --revocation-file again, repeats a write that has failed, and asks `node` to store the
  // entries that the store lacks. `node` is null for a proxy.
  // `own_certificates` are those that this server shows, in PEM form.
  void check(front::RequestHandler* node, const std::vector<std::string>& own_certificates);

  // Takes the names of all roles in the store.
  void learn(const std::vector<std::string>& roles);
  // Why a call must not add or delete its role; "" if it may.
  std::string objection_to(const api::AnyCall& call,
                           const std::vector<std::string>& own_certificates, std::time_t now) const;

  // Adds this server's report, and its warnings about revocations.
  void describe(std::vector<std::string> own_certificates,
                etcdserverpb::StatusResponse& status) const;

 private:
  Result<void> read_given();
  void save();
  void store_missing(front::RequestHandler& node);
  // Sets one of the troubles below, and logs it if it is new.
  void note_trouble(std::string& trouble, const std::string& text);

  Log& log_;
  const bool is_proxy_;
  const bool checks_clients_;               // clients have to show a certificate
  const std::filesystem::path given_path_;  // empty: there is none
  const std::filesystem::path kept_path_;
  const std::shared_ptr<tls::RevocationGate> gate_ = std::make_shared<tls::RevocationGate>();
  std::atomic<std::size_t> unanswered_{0};  // calls of store_missing()

  mutable std::mutex mutex_;
  tls::RevocationList stored_;  // the entries that are roles in the store
  tls::RevocationList saved_;   // the entries that are in the data directory's file
  std::string read_trouble_;
  std::string write_trouble_;
  std::string own_trouble_;  // about this server's certificate

  WorkThread writer_;  // last, so that its jobs end before the other members are destroyed
};

}  // namespace conclave::server
