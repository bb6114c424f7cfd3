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

// Where and how to ask a process whether it is healthy.
//
//   http[s]://HOST[:PORT][/PATH]     a GET gets a whole answer with one of `statuses`
//   grpc[s]://HOST:PORT[/SERVICE]    grpc.health.v1.Health/Check answers SERVING
//   tcp://HOST:PORT                  a connection is accepted
struct ProbeTarget {
  enum class Protocol : std::uint8_t { tcp, http, grpc };
  using Statuses = std::vector<std::pair<int, int>>;  // from, to

  Protocol protocol = Protocol::tcp;
  bool has_tls = false;
  std::string host{};
  std::uint16_t port = 0;
  std::string path{};  // http: with its query; grpc: the service, empty for the whole server
  // Names in lower case. "host" replaces the URL's, but not for TLS: see `server_name`.
  std::vector<std::pair<std::string, std::string>> headers{};
  Statuses statuses = Statuses(1, {200, 399});  // redirections are not followed
  std::string method = "GET";
  std::string body{};

  // For TLS. The files are read for each check, so they may be renewed.
  std::string server_name{};  // that the certificate must have; empty: `host`
  std::string trusted_ca{};   // empty: the system's
  std::string certificate{};
  std::string private_key{};
  bool trusts_any = false;

  // Whether the text is meant as an address, be it of an unknown kind, and not as a shell line.
  static bool is_address(std::string_view text);
  // Errors of these three: invalid_argument.
  static Result<ProbeTarget> parse(std::string_view url);
  Result<void> add_header(std::string_view line);    // "NAME: VALUE"
  Result<void> set_statuses(std::string_view list);  // "200,300-399,4xx"

  // The value of the header Host, or of HTTP/2's :authority.
  std::string authority() const;
};

// Asks one target, again and again, each time on a new connection.
//
// Caveat: with TLS, the process must ignore SIGPIPE. Not thread-safe.
class Probe {
 public:
  // Starts no thread. Errors: io, naming a TLS file that cannot be used.
  static Result<Probe> make(ProbeTarget target);

  // Blocks for `timeout` at most, the lookup of a host name included, and not beyond a stop
  // request. Errors, with the reason as one printable line: unavailable: nobody takes the
  // connection; io.
  Result<void> run(Duration timeout, const std::stop_token& stop = {}) const;

 private:
  explicit Probe(ProbeTarget target);
  Result<std::vector<SocketAddress>> resolve(Instant deadline, const std::stop_token& stop) const;
  // Reads the TLS files. Null if the target has no TLS.
  Result<std::shared_ptr<ssl_ctx_st>> tls_context() const;

  ProbeTarget target_;
  std::shared_ptr<HostLookups> lookups_;
  std::shared_ptr<x509_store_st> system_cas_;  // kept, since reading them takes long
};

}  // namespace conclave
