#pragma once

#include <ctime>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "conclave/conclaved/flags.h"
#include "conclave/conclaved/log.h"
#include "conclave/tls/certificates.h"
#include "conclave/tls/validity.h"

namespace conclave::server {

// Watches the certificates of this server and of its clients, and tells the operator before one
// expires: in the log, in the metrics, and in the response of Status.
//
// Threads: check() and report() read files, and belong to one thread. The const methods may
// be called on any thread, and do not block.
class CertificateMonitor {
 public:
  static constexpr int kCheckInterval_ms = 5000;

  // Reads the files of the ports that use TLS, and changes `config` so that those ports share what
  // was read. A file that cannot be used is left for its port to report. This object must outlive
  // the ports, and `log` this object.
  CertificateMonitor(Config& config, Log& log);

  // Reloads files that have changed. Logs a certificate that expires soon, once a day. Does
  // nothing if it was called in the same second.
  void check(std::time_t now);
  // Does the same, and logs for each port whether it uses the files as they are now.
  void report(std::time_t now);

  // The results of the last check.
  std::vector<std::string> warnings() const;
  std::string metrics() const;
  // The certificates that this server shows, in PEM form and without their chains.
  std::vector<std::string> own_certificates() const;

 private:
  struct WatchedFile {
    std::string flag;
    std::shared_ptr<tls::Certificates> certificates;
    const char* port;  // null for a CA file, whose port has a certificate file, too
    std::string logged{};
    std::time_t logged_at = 0;
  };

  std::shared_ptr<tls::Certificates> watch(const tls::Files& files, const char* port,
                                           const char* flag, const char* ca_flag);
  // Adds warnings, and returns the metrics.
  std::string check_clients(std::time_t now, std::vector<std::string>& warnings);
  void warn_once(const std::string& text);
  void log_expiry(WatchedFile& file, const tls::Validity& validity, std::time_t now);

  Log& log_;
  const bool is_proxy_;
  std::vector<WatchedFile> files_;
  std::shared_ptr<tls::Certificates> client_port_;  // null: it has no TLS
  std::time_t checked_at_ = 0;

  mutable std::mutex mutex_;
  std::vector<std::string> warnings_;
  std::string metrics_;
  std::set<std::string> warned_;  // in the second `warned_at_`
  std::time_t warned_at_ = 0;
};

}  // namespace conclave::server
