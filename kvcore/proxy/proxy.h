#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/client/tls_options.h"
#include "conclave/front/request_handler.h"

namespace conclave::proxy {

struct ProxyOptions {
  std::vector<std::string> endpoints{};  // the upstream store's, in the client's format
  TlsOptions tls{};                      // for connections to the store
  // The maximum age of a cached response to a serializable read (read_cache.h). 0 disables the
  // cache.
  std::chrono::milliseconds read_age_max{std::chrono::seconds(1)};
  std::uint64_t watchers_per_stream_max = 100'000;
  bool follows_login = false;  // ask the store once a second; otherwise login() stays unknown
};

// Serves the etcd v3 API by forwarding requests to an upstream Conclave or etcd cluster, called
// "the store". Clients connect through a Front. The proxy coalesces their traffic, so thousands of
// clients cost the store one connection and, per auth token, one watch for each watched range and
// one lease keep-alive stream.
//
// Caveats: the store never sees a client's certificate, so clients must log in with a password
// instead. The proxy's own certificate must have no common name, or clients without a token would
// act as that user. Clients that look up the members' URLs bypass the proxy.
//
// Threads: one thread runs the proxy's logic and another polls gRPC. Any thread may call the member
// functions.
//
// Lifetime: see RequestHandler. stop() fails all pending calls with Refusal::stopped.
class Proxy final : public front::RequestHandler {
 public:
  // Does not wait for a connection to the store. Errors: invalid_argument if an endpoint or option
  // is malformed (the message says which) or the certificate has a common name; io if a TLS file
  // cannot be read.
  static Result<std::unique_ptr<Proxy>> start(const ProxyOptions& options);
  ~Proxy() override;
  Proxy(const Proxy&) = delete;
  Proxy& operator=(const Proxy&) = delete;

  // Shut the front down first: a stopped proxy refuses every call.
  void stop();

  void submit(const api::AnyCall& call, Done done) override;
  void submit_in(api::ResponseRoom& room, const api::AnyCall& call, Done done) override;
  void snapshot(const api::Credentials* credentials,
                std::function<void(std::shared_ptr<front::SnapshotPieces>)> opened) override;
  void abandon(const google::protobuf::Message* response, std::function<void()> forgotten) override;
  void collect_metrics(std::function<void(std::string)> done) override;
  std::unique_ptr<front::WatchStream> open_watch(std::shared_ptr<front::WatchSink> sink) override;
  bool asks_for_room() const override { return false; }
  bool needs_credentials() const override { return true; }
  front::Login login() const override;
  bool has_leader() const override;
  bool is_cut_off() const override;

 private:
  struct Parts;
  class Stream;
  class Pieces;
  explicit Proxy(std::unique_ptr<Parts> parts);
  void enqueue(api::ResponseRoom* room, const api::AnyCall& call, Done done);

  const std::unique_ptr<Parts> parts_;
};

}  // namespace conclave::proxy
