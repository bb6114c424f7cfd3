#pragma once

#include <string>
#include <string_view>

namespace conclave::server {

// Reports the state of this process to systemd, or to another service manager that sets
// NOTIFY_SOCKET. Each call sends one datagram, as sd_notify(3) describes it.
//
//   ServiceManager manager(getenv("NOTIFY_SOCKET"));
//   manager.tell("READY=1\nSTATUS=serving http://127.0.0.1:2379");
//
// Thread-safe. Errors are ignored: the server also runs without a manager that listens.
class ServiceManager {
 public:
  // A path, or "@" and an abstract name. Null or empty: no manager listens.
  explicit ServiceManager(const char* socket) : socket_(socket == nullptr ? "" : socket) {}

  void tell(std::string_view state) const;

 private:
  const std::string socket_;
};

}  // namespace conclave::server
