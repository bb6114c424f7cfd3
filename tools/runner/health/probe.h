#pragma once

#include <cstdint>
#include <memory>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/os/host_lookups.h"
#include "conclave/base/result.h"

struct ssl_ctx_st;
struct x509_store_st;

namespace conclave {

// The address and the options of a network health check. The check passes in these cases:
//
//   http[s]://HOST[:PORT][/PATH]     a GET gets a whole answer with one of `statuses`
//   grpc[s]://HOST:PORT[/SERVICE]    grpc.health.v1.Health/Check answers SERVING
//   tcp://HOST:PORT                  the port answers a handshake, which its program does not see
struct ProbeTarget {
  enum class Protocol : std::uint8_t { tcp, http, grpc };
  using Statuses = std::vector<std::pair<int, int>>;  // inclusive ranges of HTTP statuses

  Protocol protocol = Protocol::tcp;
  bool has_tls = false;
  std::string host{};
  std::uint16_t port = 0;
  std::string path{};  // the HTTP path and query, or the gRPC service ("" for the whole server)
  // Header names are in lower case. A "host" header does not affect TLS; see `server_name`.
  std::vector<std::pair<std::string, std::string>> headers{};
  Statuses statuses = Statuses(1, {200, 399});  // healthy statuses; redirects are not followed
  std::string method = "GET";
  std::string body{};

  // The TLS files are reread for each check, so they can be renewed without a restart.
  std::string server_name{};  // the name that the certificate must have; defaults to `host`
  std::string trusted_ca{};   // the path of the CA file, or empty to use the system's CAs
  std::string certificate{};
  std::string private_key{};
  bool trusts_any = false;

  // Returns whether `text` looks like an address, of any scheme, rather than a shell command.
  static bool is_address(std::string_view text);
  // parse(), add_header() and set_statuses() fail with invalid_argument if the text is malformed.
  static Result<ProbeTarget> parse(std::string_view url);
  Result<void> add_header(std::string_view line);    // takes "NAME: VALUE"
  Result<void> set_statuses(std::string_view list);  // takes "200,300-399,4xx"

  // Returns the value for the Host header, or for HTTP/2's :authority.
  std::string authority() const;
};

// Checks one target, on a new connection each time. With TLS, the process must ignore SIGPIPE. Not
// thread-safe.
class Probe {
 public:
  // Creates a probe without starting a thread. Fails with `io` if a TLS file cannot be used.
  static Result<Probe> make(ProbeTarget target);

  // Runs one check. Blocks for at most `timeout`, including the DNS lookup, or until `stop`. Fails
  // with `unavailable` if it cannot connect, or else `io`. The message is one printable line.
  Result<void> run(Duration timeout, const std::stop_token& stop = {}) const;
  // Looks the target's host up. While the name servers fail, it returns the last known addresses.
  Result<std::vector<SocketAddress>> resolve(Instant deadline, const std::stop_token& stop) const;

 private:
  explicit Probe(ProbeTarget target);
  // Reads the TLS files. Returns null if the target does not use TLS.
  Result<std::shared_ptr<ssl_ctx_st>> tls_context() const;

  ProbeTarget target_;
  std::shared_ptr<HostLookups> lookups_;
  mutable std::vector<SocketAddress> known_addresses_;
  std::shared_ptr<x509_store_st> system_cas_;  // the system's CAs, cached because loading is slow
};

}  // namespace conclave
