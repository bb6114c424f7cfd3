#pragma once

#include <chrono>
#include <concepts>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/base/lifetime.h"
#include "conclave/base/result.h"
#include "conclave/client/tls_options.h"
#include "conclave/store/store.h"
#include "conclave/store/txn_steps.h"
#include "conclave/store/types.h"

namespace conclave {

class TxnBuilder;
class Watcher;

// What a Client accepts as a key or a value.
template <class T>
concept StringLike =
    std::convertible_to<T, std::string> || std::convertible_to<T, std::string_view>;

struct ClientOptions {
  // "host:port", "http://host:port", "https://host:port", or "unix:path" and "unix://path" for a
  // local socket ("unixs" with TLS). The client tries the first one first, and each next one when
  // the one before has failed or has not answered within 50 ms. One endpoint may stand for several
  // members, as a load balancer or a DNS name does. A client that writes several times a second
  // moves to the endpoint that answers soonest, if that is clearly quicker.
  std::vector<std::string> endpoints{"127.0.0.1:2379"};
  // The time that one address of an endpoint has to accept a connection. The other endpoints are
  // tried meanwhile.
  std::chrono::milliseconds dial_timeout{2000};
  // For calls without a timeout of their own.
  std::chrono::milliseconds request_timeout{5000};
  TlsOptions tls{};
  std::string user{};  // empty: no authentication
  std::string password{};
  // Tried when the store refuses `password`.
  std::string fallback_password{};
  // A file whose first line is the password; it takes the place of the two above. The client reads
  // it again for each login, unless it is a pipe. To change a password without an outage, change
  // the file first: while the store refuses the new password, the client uses the former one.
  std::string password_file{};
  // Called when the store begins to refuse the login of a client that has logged in before. It runs
  // on the loop thread, and must be quick. Calls then fail with ErrorReason::login_refused.
  std::function<void(const Error&)> on_login_refused{};
  // Called when a request has failed, before its caller learns of that. It may run on any
  // thread, must be quick, and must not use the client. Watches and renewals do not call it.
  std::function<void(const Error&)> on_request_failed{};
  // Called with a line for people if the endpoints are in different clusters. If it is set, a
  // client that has lived for a second briefly connects to each endpoint to find that out. It runs
  // on the loop thread, and must be quick. Whether or not it is set, the client acquires nothing
  // while two clusters answer: a transaction that creates a key if it is absent then fails, with
  // Errc::refused, or with Errc::unavailable if the client has sent such a transaction before.
  std::function<void(const std::string&)> on_clusters_differ{};
  // Called with a line for people about what would strand this client later: its certificate
  // expires soon, or the member behind an endpoint has been removed. It runs on the loop thread,
  // and must be quick.
  std::function<void(const std::string&)> on_warning{};
  // Called for the application's log when a connection is made or lost, a request is retried, or a
  // session changes its state; see store/monitor.h. It runs on the loop thread, and must be quick.
  std::function<void(const ClientEvent&)> on_event{};
  // The client puts these bytes before every key that it sends, and takes them off every key that
  // it receives, as etcd's Go package `namespace` does. So it sees no key outside the namespace,
  // and its user needs no right there. It must end in a separator, as "team-a/" does. Revisions,
  // compaction, lease ids, members, users and roles belong to the whole cluster. Empty: no
  // namespace.
  std::string key_namespace{};
  // How often the client asks the cluster for its members, whose addresses it then uses when those
  // in `endpoints` fail. It first asks soon after its first call. It uses an address only after a
  // member of the same cluster has answered there, and never without TLS if an endpoint has TLS. A
  // failure to learn or to reach an address is not reported. 0: the client uses only `endpoints`.
  std::chrono::milliseconds auto_sync_interval{0};
  // Accepts a `key_namespace` that ends in a letter or a digit. No separator is added, so "team-a"
  // then also contains the keys of "team-ab".
  bool bare_namespace = false;
};

// A client of any etcd v3 cluster.
//
// Caveats. A mutation whose answer was lost ends with Errc::unknown_outcome and is never sent
// again: the store may have carried it out, or may do so later. Read before you write again, or
// make the write conditional. A blocking call from a task of the client's own executor would wait
// for itself, so it fails with Errc::invalid_argument; use the async_ calls there.
//
// Fork. A child that was forked while its parent had a client cannot use any client, neither that
// one nor a new one: every call fails at once with Errc::invalid_argument. Connect after the fork,
// or run another program in the child. A child that is forked after the last client has gone can
// connect if gRPC has stopped by then, and fork() waits up to 1.5 s for that. gRPC may go on
// running, as it does if your program uses it too. connect() then fails in the child with
// Errc::invalid_argument, unless an endpoint is a Unix socket or GRPC_ENABLE_FORK_SUPPORT is set:
// in those two cases it depends on the build of gRPC whether the child works, hangs or aborts.
//
// Threads: every method may be called from any thread at any time. The client owns one loop thread,
// on which all your tasks and callbacks run; the clients of a process share one more for gRPC. A
// blocking call may do the library's work on the calling thread, whose signals then wait for up to
// about 10 ms.
//
// Signals: the library's threads block them, so they reach only your own threads. A program that a
// callback starts inherits that mask. A signal that a callback raises is sent to the process.
//
// Blocking: each call returns at its answer, its timeout (30 ms later at most), or when `stop` is
// requested (about 10 ms later at most), whichever comes first. That also holds while a callback
// blocks the loop thread, which the call notices within 250 ms. The error then has the reason
// loop_blocked. Only the destructor waits for a running callback, however long that takes.
//
// Errors: store/store.h says what each means for a mutation. A call that is ended by `stop` returns
// Errc::cancelled; but a mutation that may have been sent returns Errc::unknown_outcome.
//
// Lifetime: the client must outlive every blocking call. Watchers, sessions and their handles may
// outlive it; their calls then fail with Errc::invalid_argument. Moving the client keeps all those
// valid, but invalidates a TxnBuilder or a RawClient, which points at the Client object. A client
// that is destroyed on its own loop thread ends in the background.
//
//   #include <iostream>
//
//   Result<Client> client = Client::connect({.endpoints = {"10.0.0.1:2379", "10.0.0.2:2379"}});
//   if (!client) return client.error();
//   if (auto put = client->put("greeting", "hello"); !put) return put.error();
//   Result<GetResult> got = client->get("greeting");
//   if (got && !got->kvs.empty()) std::cout << got->kvs[0].value << "\n";
class Client {
 public:
  // Does not connect yet, so only the first call tells whether a server can be reached. Errors:
  // invalid_argument: the endpoint or option that it names is malformed, or this is a forked child;
  // io: the TLS or password file that it names cannot be read or used, or the process has too few
  // threads or file descriptors left.
  static Result<Client> connect(ClientOptions options = {});

  Client(Client&& other) noexcept;
  Client& operator=(Client&& other) noexcept;
  ~Client();

  Result<GetResult> get(Get get, const CallOptions& options = {});
  template <StringLike Key>
  Result<GetResult> get(Key&& key, const CallOptions& options = {}) {
    return get(Get{.key = std::string(std::forward<Key>(key))}, options);
  }
  Result<PutResult> put(Put put, const CallOptions& options = {});
  template <StringLike Key = std::string, StringLike Value = std::string>
  Result<PutResult> put(Key&& key, Value&& value, const CallOptions& options = {}) {
    return put(Put{.key = std::string(std::forward<Key>(key)),
                   .value = std::string(std::forward<Value>(value))},
               options);
  }
  Result<DeleteResult> erase(Delete erase, const CallOptions& options = {});
  template <StringLike Key>
  Result<DeleteResult> erase(Key&& key, const CallOptions& options = {}) {
    return erase(Delete{.key = std::string(std::forward<Key>(key))}, options);
  }
  Result<TxnResult> txn(Txn txn, const CallOptions& options = {});
  // Builds a transaction; see txn.h.
  TxnBuilder txn() CONCLAVE_LIFETIME_BOUND;
  // Returns the store's revision. With `physical` it returns only when the space can be reused.
  Result<std::int64_t> compact(std::int64_t revision, bool physical = false,
                               const CallOptions& options = {});

  // These return at once, and call `done` on the loop thread with the result that the blocking call
  // would return. `done` must be quick and must not throw. Destroying the client ends them like a
  // stop. session/asio.h has forms for co_await.
  void async_get(Get get, const CallOptions& options, Store::Done<GetResult> done);
  void async_put(Put put, const CallOptions& options, Store::Done<PutResult> done);
  void async_txn(Txn txn, const CallOptions& options, Store::Done<TxnResult> done);

  // The TTL is rounded up to whole seconds. The lease ends by itself unless it is renewed; a
  // Session does that for you.
  Result<Grant> grant(Duration ttl, LeaseId id = 0, const CallOptions& options = {});
  Result<void> revoke(LeaseId id, const CallOptions& options = {});
  Result<Renewal> renew(LeaseId id, const CallOptions& options = {});
  // In a namespace, it lists only the keys inside. The store still demands the right to read all
  // keys of the lease.
  Result<LeaseInfo> lease_info(LeaseId id, bool with_keys = false, const CallOptions& options = {});
  Result<std::vector<LeaseId>> leases(const CallOptions& options = {});

  // Does not block. The watcher's first notice says whether the store has accepted the watch.
  Watcher watch(Watch watch);

  // Returns the asynchronous interface on which recipes run; it lives as long as the client. You
  // can also pass the client itself as a Store, as in Session::open(client).
  Store& store() CONCLAVE_LIFETIME_BOUND;
  operator Store&() & CONCLAVE_LIFETIME_BOUND { return store(); }
  const ClientOptions& options() const CONCLAVE_LIFETIME_BOUND;
  // For the application's metrics; see store/monitor.h. Does not block.
  ClientCounters counters() const;

  // Replaces the given endpoints, and forgets the learned ones until the client learns them anew.
  // Sessions and watches go on, and calls that are under way end where they were sent. The new
  // endpoints must lead to the same cluster; like connect(), this call does not try them. It blocks
  // only until the loop thread has made the change. options() keeps the endpoints of connect().
  // Errors: invalid_argument: the list is empty, or the endpoint that it names is malformed; io: a
  // TLS file cannot be used. The endpoints then stay as they were.
  Result<void> set_endpoints(std::vector<std::string> endpoints);
  // Returns the given endpoints, and after them those that the client has learned; see
  // ClientOptions::auto_sync_interval. Does not block.
  std::vector<std::string> endpoints() const;

 private:
  friend class RawClient;
  struct Impl;
  // Does nothing in a forked child, which does not have the client's threads.
  struct Destroy {
    void operator()(Impl* impl) const;
  };
  using ImplPointer = std::unique_ptr<Impl, Destroy>;
  explicit Client(ImplPointer impl);

  ImplPointer impl_;
};

// A running watch. Destroying it ends the watch.
//
// Caveat: notices wait in memory until next() fetches them, however many there are.
//
// Threads: next() from one thread at a time.
//
//   #include <conclave/base/bytes.h>
//
//   Watcher watcher = client.watch({.key = "config/", .range_end = prefix_end("config/")});
//   for (;;) {
//     Result<WatchNotice> notice = watcher.next(stop);
//     if (!notice) return notice.error();
//     if (notice->kind == WatchNotice::Kind::compacted) {
//       return read_again(notice->compact_revision);
//     }
//     for (const Event& event : notice->events) apply(event);
//   }
class [[nodiscard]] Watcher {
 public:
  Watcher(Watcher&& other) noexcept;
  Watcher& operator=(Watcher&& other) noexcept;
  ~Watcher();

  // Blocks for the next notice: first `created`, then `events` and `progress`. If the watch ends
  // with `compacted`, every further call returns that notice. Errors: timed_out, cancelled and
  // the reason would_deadlock, after which the watch goes on. Any other has ended the watch, and
  // every further call returns it.
  Result<WatchNotice> next(const std::stop_token& stop = {},
                           std::optional<std::chrono::milliseconds> timeout = std::nullopt);

 private:
  friend class Client;
  struct State;
  explicit Watcher(std::shared_ptr<State> state);

  std::shared_ptr<State> state_;
};

}  // namespace conclave
