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

// Monitors the certificates of this server and of its clients. Before a certificate expires, it
// warns the operator in the log, in the metrics and in the Status response.
//
// check() and report() read files, and must be called on the same thread. The const methods are
// thread-safe and do not block.
class CertificateMonitor {
 public:
  static constexpr int kCheckInterval_ms = 5000;

  // Loads the certificates of the TLS ports, and changes `config` so that the ports share them. If
  // a file is unusable, its port reports the error. This object must outlive the ports, and `log`
  // must outlive this object.
  CertificateMonitor(Config& config, Log& log);

  // Reloads changed files, and logs a daily warning for each certificate that expires soon. A
  // second call within the same second does nothing.
  void check(std::time_t now);
  // Like check(), but also logs for each port whether it could load its current certificate files.
  void report(std::time_t now);

  // These two methods return the warnings and the metrics from the last check().
  std::vector<std::string> warnings() const;
  std::string metrics() const;
  // Returns the certificates that this server presents, in PEM form and without their chains.
  std::vector<std::string> own_certificates() const;

 private:
  struct WatchedFile {
    std::string flag;
    std::shared_ptr<tls::Certificates> certificates;
    const char* port;  // the port that presents this certificate; null for a CA file
    std::string logged{};
    std::time_t logged_at = 0;
  };

  std::shared_ptr<tls::Certificates> watch(const tls::Files& files, const char* port,
                                           const char* flag, const char* ca_flag);
  // Adds a warning for each client certificate that expires soon, and returns their metrics.
  std::string check_clients(std::time_t now, std::vector<std::string>& warnings);
  void warn_once(const std::string& text);
  void log_expiry(WatchedFile& file, const tls::Validity& validity, std::time_t now);

  Log& log_;
  const bool is_proxy_;
  std::vector<WatchedFile> files_;
  std::shared_ptr<tls::Certificates> client_port_;  // null if the client port has no TLS
  std::time_t checked_at_ = 0;

  mutable std::mutex mutex_;
  std::vector<std::string> warnings_;
  std::string metrics_;
  std::set<std::string> warned_;  // the warnings that were logged during the second `warned_at_`
  std::time_t warned_at_ = 0;
};

}  // namespace conclave::server
