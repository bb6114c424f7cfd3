#pragma once

#include <ctime>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "conclave/tls/validity.h"

namespace conclave::tls {

// Remembers each client's latest certificate, so that the server can warn before it expires. Open
// connections survive an expiry, so it would otherwise go unnoticed until the server restarts.
//
// A client is identified by its common name and its address, and is remembered while it is
// connected. If its certificate was about to expire when it connected, it is remembered for up to a
// day, so that cron jobs are reported too. This class is thread-safe.
class ClientCertificates {
 public:
  struct Shown {
    std::string name{};
    std::string host{};
    Validity validity{};
    std::time_t at = 0;
  };

  // Records a client's certificate. Keep the returned handle for as long as the connection is open.
  std::shared_ptr<const void> note(Shown shown);
  // Returns the expiring and expired certificates, earliest first. Also forgets former clients.
  std::vector<Shown> expiring(std::time_t now);

 private:
  std::mutex mutex_;
  std::map<std::pair<std::string, std::string>, std::shared_ptr<Shown>> clients_;
};

}  // namespace conclave::tls
