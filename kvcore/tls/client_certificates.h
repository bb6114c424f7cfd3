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

// Remembers the certificate that each client has shown last. An open connection outlasts its
// certificate, so the expiry would otherwise show only when the server restarts.
//
// A client is a common name at an address. It is remembered while it has a connection. If its
// certificate was near its end when it connected, it is also remembered for a day, for the sake of
// jobs that cron runs.
//
// Thread-safe.
class ClientCertificates {
 public:
  struct Shown {
    std::string name{};
    std::string host{};
    Validity validity{};
    std::time_t at = 0;
  };

  // The connection keeps the result for as long as it is open.
  std::shared_ptr<const void> note(Shown shown);
  // Those that are near or past their end, the earliest first. It also forgets former clients.
  std::vector<Shown> expiring(std::time_t now);

 private:
  std::mutex mutex_;
  std::map<std::pair<std::string, std::string>, std::shared_ptr<Shown>> clients_;
};

}  // namespace conclave::tls
