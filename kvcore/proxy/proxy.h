#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/client/tls_options.h"
#include "conclave/front/request_handler.h"
#include "conclave/proxy/core.h"

namespace conclave::proxy {

struct ProxyOptions {
  std::vector<std::string> endpoints{};  // of the store, in the form that a client takes
  TlsOptions tls{};                      // towards the store
  // How old an answer to a serializable read may be (read_cache.h). 0: the store answers every
  // read.
  std::chrono::milliseconds read_age_max{std::chrono::seconds(1)};
  std::uint64_t watchers_per_stream_max = 100'000;
};

// Serves the etcd v3 API from the store of another cluster, of Conclave or etcd. A front connects
// clients to it. Thousands of clients then cost the store one connection, one watch for each range
// that any of them watches, and one stream of renewals.
//
// Caveats: the store sees the proxy's connection, not the client's certificate. So a client whose
// certificate names its user has to log in with a password, and the proxy's own certificate must
// not name a user. Clients that look up the members' URLs connect to the members directly.
//
// Threads: the proxy has one thread for all decisions, and one that waits for gRPC. Any thread may
// call its functions.
//
// Lifetime: as RequestHandler describes. stop() answers the calls that are left.
class Proxy final : public front::RequestHandler {
 public:
  // Returns before there is a connection. Errors: invalid_argument: the endpoint or the option that
  // the text names is malformed, or the certificate names a user; io: a TLS file cannot be read.
  static Result<std::unique_ptr<Proxy>> start(const ProxyOptions& options);
  ~Proxy() override;
  Proxy(const Proxy&) = delete;
  Proxy& operator=(const Proxy&) = delete;

  // Call it after the front has shut down. While the front runs, its clients' calls would be
  // refused.
  void stop();

  void submit(const api::AnyCall& call, Done done) override;
  void snapshot(const api::Credentials* credentials,
                std::function<void(std::shared_ptr<front::SnapshotPieces>)> opened) override;
  void abandon(const google::protobuf::Message* response, std::function<void()> forgotten) override;
  void measure(std::function<void(std::string)> done) override;
  std::unique_ptr<front::WatchStream> open_watch(std::shared_ptr<front::WatchSink> sink) override;
  bool needs_credentials() const override { return true; }
  bool has_leader() const override;
  bool is_cut_off() const override { return !has_leader(); }

 private:
  struct Parts;
  class Stream;
  class Pieces;
  explicit Proxy(std::unique_ptr<Parts> parts);

  const std::unique_ptr<Parts> parts_;
};

}  // namespace conclave::proxy
