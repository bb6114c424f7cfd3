#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/base/text/url.h"
#include "conclave/front/connections/driven.h"
#include "conclave/front/hooks.h"
#include "conclave/front/http/web_access.h"
#include "conclave/front/memory/memory_budget.h"
#include "conclave/front/request_handler.h"
#include "conclave/tls/files.h"

namespace conclave::front {

struct FrontOptions {
  // Where clients are served, with gRPC and HTTP. https needs `tls`; with port 0 the system chooses
  // one.
  std::vector<Url> listen_urls{};
  std::vector<Url> http_urls{};     // without gRPC; listen_urls then serve only gRPC
  std::vector<Url> metrics_urls{};  // only /metrics, /health and similar pages
  WebAccess access{};
  // Serve other machines even while authentication is off and their port demands no certificate.
  // Health and metrics are open to them in any case.
  bool trusts_network = false;
  tls::Files tls{};
  // A client without a token acts as the user whom its certificate names.
  bool certificates_name_users = false;
  bool times_calls = false;  // /metrics shows how long calls take
  std::uint64_t max_request_bytes = 1572864;
  std::size_t max_txn_operations = 128;  // bounds the fields of a request; the handler enforces it
  std::uint64_t max_client_memory_bytes = kDefaultClientMemoryBytes;  // of all connections
  std::uint32_t max_concurrent_streams = UINT32_MAX;                  // per connection
  std::uint64_t max_connections = UINT64_MAX;  // further ones are closed at once
  std::uint64_t max_header_bytes = 16 << 10;   // of one request
  std::uint32_t max_resets_per_second = 1000;  // per connection; a burst may be ten times as many
  std::chrono::milliseconds header_timeout{std::chrono::seconds(10)};  // for a request's head
  std::chrono::milliseconds tls_handshake_timeout{std::chrono::seconds(10)};
  // Clients may ping no more often than `ping_interval_min`. The server pings a silent connection
  // after `ping_interval`, and cuts it if no answer comes within `ping_timeout`. Zero: never.
  std::chrono::milliseconds ping_interval_min{std::chrono::seconds(5)};
  std::chrono::milliseconds ping_interval{std::chrono::hours(2)};
  std::chrono::milliseconds ping_timeout{std::chrono::seconds(20)};
  Hooks hooks{};
};

// Serves the etcd v3 API (KV, Watch, Lease, Maintenance, Cluster, Auth, Lock and Election) in front
// of a RequestHandler: by gRPC, with its health service, and as JSON by HTTP/1.1 or HTTP/2, with
// the pages /health, /livez, /readyz, /version and /metrics. One port serves all of them.
//
// Caveats: the front reads requests of up to max_request_bytes + 512 KiB, and refuses longer ones
// with RESOURCE_EXHAUSTED. The handler enforces the exact limit. Calls that this server does not
// know end with UNIMPLEMENTED.
//
// Threads: a thread of the front decodes requests, calls the handler, sends the answers and, if the
// handler is Driven, does its work. The thread that runs `done` encodes the reply. All members may
// be called from any thread except the front's own.
//
// Lifetime: the handler must live until shutdown() has returned. A `done` that runs after that is
// harmless.
//
//   auto front = Front::listen({.listen_urls = {*parse_url("http://127.0.0.1:2379")}}, *node,
//                              node.get());
//   if (!front) return front.error();
//   ...
//   (*front)->shutdown(std::chrono::seconds(5));
class Front {
 public:
  // Errors: Errc::io, naming the URL or the file: an address is in use or does not belong to this
  // machine, or a certificate cannot be used. Nothing listens then. `driven` is the handler, if it
  // can be driven; it must live as long as the front.
  static Result<std::unique_ptr<Front>> listen(const FrontOptions& options, RequestHandler& handler,
                                               Driven* driven = nullptr);

  // The same in two steps, for a handler that has to know the ports. open() binds them; connections
  // are refused until serve().
  static Result<std::unique_ptr<Front>> open(const FrontOptions& options);
  Result<void> serve(RequestHandler& handler, Driven* driven = nullptr);
  // Gives the front a Driven that did not exist yet when serve() was called.
  void drive(Driven& driven);

  ~Front();  // like shutdown(0)
  Front(const Front&) = delete;
  Front& operator=(const Front&) = delete;

  // The listening URLs, in the order of the options, with the ports that the system chose.
  std::vector<Url> urls() const;
  std::vector<Url> http_urls() const;
  std::vector<Url> metrics_urls() const;

  // Shuts down gracefully. The front first closes its ports and asks clients to move to another
  // member. It serves them for up to half a second more, because many clients do not retry a
  // refused write. It then runs `on_refusing` on its own thread and refuses new calls: streams with
  // Refusal::stopped, unary calls with Refusal::no_leader, which is safe to retry. It ends watch
  // and keep-alive streams once their pending responses are sent, and waits for unary calls to
  // finish. After `patience` it cancels the rest, even if clients are not reading, so it never
  // blocks much longer than that. A second call does nothing.
  void shutdown(std::chrono::milliseconds patience, std::function<void()> on_refusing = {});

 private:
  struct Parts;
  explicit Front(std::unique_ptr<Parts> parts);

  const std::unique_ptr<Parts> parts_;
};

}  // namespace conclave::front
