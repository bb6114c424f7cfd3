#include "conclave/client/client.h"

#include <algorithm>
#include <filesystem>
#include <limits>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

#include "conclave/base/os/file.h"
#include "conclave/base/os/random_seed.h"
#include "conclave/base/os/resources.h"
#include "conclave/base/os/signal_mask.h"
#include "conclave/base/text/key_namespace.h"
#include "conclave/base/text/saved_text.h"
#include "conclave/base/text/utf8.h"
#include "conclave/client/client_impl.h"
#include "conclave/client/endpoint.h"
#include "conclave/client/grpc/process_settings.h"
#include "conclave/client/grpc/tls_files.h"
#include "conclave/client/settings/variables.h"

namespace conclave {

using client::CoreOptions;
using client::GrpcChannelFactory;
using client::StoreCore;

namespace {

// The first line without its line end, and then as it stands if that differs: a script may have
// stored the password with the CR.
Result<std::vector<std::string>> passwords_in(const std::filesystem::path& path) {
  const Result<std::string> bytes = read_file(path);
  if (!bytes) return Error{Errc::io, "the password file: " + bytes.error().message};
  const std::string text = saved_text(*bytes);
  std::vector<std::string> passwords{text.substr(0, text.find('\n'))};
  if (passwords.front().empty()) {
    return Error{Errc::io, "the first line of the password file " + path.string() + " is empty"};
  }
  if (const Result<void> known = check_encoding(passwords.front()); !known)
    return Error{Errc::io, "the password file " + path.string() + ": " + known.error().message};
  const std::string as_given = bytes->substr(0, bytes->find('\n'));
  if (as_given != passwords.front() && is_utf8(as_given)) passwords.push_back(as_given);
  return passwords;
}

// Takes the password of `credentials` from the first line of a file, and has the file read again
// for each login unless it is a pipe. Errors: io: it cannot be read, or its first line is empty.
Result<void> use_password_file(const std::string& path, client::Credentials& credentials) {
  const Result<std::vector<std::string>> passwords = passwords_in(path);
  if (!passwords) return passwords.error();
  credentials.password = passwords->front();
  credentials.fallback_password = passwords->back();
  std::error_code unknown;
  if (!std::filesystem::is_regular_file(path, unknown)) return {};  // a pipe is read only once
  // The process may change its directory.
  credentials.read_passwords = [file = std::filesystem::absolute(path, unknown)] {
    std::error_code missing;
    if (!std::filesystem::is_regular_file(file, missing)) return std::vector<std::string>();
    const Result<std::vector<std::string>> current = passwords_in(file);
    return current ? *current : std::vector<std::string>();
  };
  return {};
}

// Makes the core's calls of a user's callback run on the loop's thread. Keeps an empty one empty.
template <class T>
std::function<void(const T&)> for_user(client::LoopExecutor& loop,
                                       const std::function<void(const T&)>& tell) {
  if (!tell) return nullptr;
  return [&loop, tell](const T& news) { loop.call_user([tell, news] { tell(news); }); };
}

Result<client::Credentials> credentials_of(const ClientOptions& options,
                                           client::LoopExecutor& loop) {
  client::Credentials credentials{.user = options.user,
                                  .password = options.password,
                                  .fallback_password = options.fallback_password,
                                  .on_failed = options.on_request_failed};
  // The API carries them as text: no store could read a login with other bytes.
  if (!is_utf8(options.user)) return Error{Errc::invalid_argument, "the user must be UTF-8"};
  if (options.user.empty()) return credentials;
  if (!options.password_file.empty()) {
    const Result<void> read = use_password_file(options.password_file, credentials);
    if (!read) return read.error();
  }
  if (!is_utf8(credentials.password) || !is_utf8(credentials.fallback_password)) {
    return Error{Errc::invalid_argument, "the password must be UTF-8"};
  }
  credentials.on_refused = for_user(loop, options.on_login_refused);
  return credentials;
}

// Each event becomes a task of its own, even on the loop thread. So events keep their order, and
// the user's code never runs while the core is in the middle of a change.
client::ClientMonitor::Listener event_listener_of(const ClientOptions& options,
                                                  client::LoopExecutor& loop) {
  if (!options.on_event) return nullptr;
  return [&loop, &tell = options.on_event](const ClientEvent& event) {
    loop.post_to_own_thread([&loop, &tell, event] { loop.call_user([&] { tell(event); }); });
  };
}

std::unique_ptr<client::SettingsCheck> settings_check_of(const ClientOptions& options,
                                                         client::LoopExecutor& loop,
                                                         StoreCore& core,
                                                         ChannelFactory& channels) {
  const std::string& file = options.tls.cert_file;
  if (file.empty() && (!options.on_warning || core.endpoints().given().size() < 2)) return nullptr;
  const auto certificate = [file] {
    std::error_code absent;
    return client::SettingsCheck::CertificateState{
        std::filesystem::last_write_time(file, absent).time_since_epoch().count(),
        client::expiry_warning(file)};
  };
  return std::make_unique<client::SettingsCheck>(
      core, channels, certificate, [&loop, tell = options.on_warning](const std::string& line) {
        if (tell) loop.call_user([tell, line] { tell(line); });
      });
}

// gRPC needs its threads to finish a TCP connection, but connects to a Unix socket without them.
Result<void> check_fork(const ClientOptions& options) {
  if (!client::LoopExecutor::any_runs_here()) return forked_child_error();
  const auto is_unix_socket = [](const std::string& text) {
    const Result<client::Endpoint> endpoint = client::parse_endpoint(text);
    return endpoint && !endpoint->socket_path.empty();
  };
  if (!client::lacks_grpc_threads() || std::ranges::any_of(options.endpoints, is_unix_socket)) {
    return {};
  }
  return Error{Errc::invalid_argument,
               "this process was forked while gRPC was still running in its parent, and cannot "
               "connect: fork before the first client is made, or run another program"};
}

// A loop's thread cannot join itself. While no other thread can be started, the loop runs on.
void end_on_other_thread(client::LoopExecutor& loop, const std::function<void()>& end) {
  if (try_to_start([&end] { thread_without_signals<std::thread>(end).detach(); })) return;
  loop.run_at(loop.now() + std::chrono::milliseconds(100),
              [&loop, end] { end_on_other_thread(loop, end); });
}

}  // namespace

void Client::Impl::start_checks() {
  if (!cluster_check) {
    cluster_check = std::make_unique<client::ClusterCheck>(
        *core, *channels, for_user(loop, options.on_clusters_differ));
  }
  cluster_check->set_endpoints(core->endpoints().names(core->endpoints().given()));
  core->set_cluster_check(cluster_check.get());
  settings_check = settings_check_of(options, loop, *core, *channels);
}

void Client::Destroy::operator()(Impl* impl) const {
  if (impl->loop.is_in_forked_child()) return;
  const bool is_own_thread = impl->loop.runs_on_this_thread();
  impl->loop.close();
  auto end = [self = std::move(impl->self)] {
    self->loop.stop_after([raw = self.get()] {
      if (raw->core) raw->core->set_cluster_check(nullptr);
      raw->cluster_check.reset();
      raw->settings_check.reset();
      if (raw->core) raw->core->close();
    });
    // gRPC starts a thread when it shuts down.
    const ScopedSignalMask blocked;
    client::note_client_ended();
    self->channels.reset();
    self->loop.retire();
  };
  if (is_own_thread) return end_on_other_thread(impl->loop, std::move(end));
  end();
}

Client::Client(ImplPointer impl) : impl_(std::move(impl)) {}
Client::Client(Client&& other) noexcept = default;
Client& Client::operator=(Client&& other) noexcept = default;
Client::~Client() = default;

Result<Client> Client::connect(ClientOptions options) {
  if (options.dial_timeout <= options.dial_timeout.zero() ||
      options.request_timeout <= options.request_timeout.zero()) {
    return Error{Errc::invalid_argument, "a timeout must be longer than zero"};
  }
  if (options.auto_sync_interval < options.auto_sync_interval.zero()) {
    return Error{Errc::invalid_argument, "auto_sync_interval must not be negative"};
  }
  if (!options.bare_namespace && is_bare_namespace(options.key_namespace)) {
    return client::bare_namespace_error("key_namespace", options.key_namespace);
  }
  if (const Result<void> usable = check_fork(options); !usable) return usable.error();
  std::shared_ptr<Impl> shared;
  const auto start = [&] { shared = std::make_shared<Impl>(std::move(options)); };
  if (const Result<void> started = try_to_start(start); !started) return started.error();
  client::note_client_began();
  shared->self = shared;
  shared->loop.set_owner(shared);
  ImplPointer impl(shared.get());
  const ClientOptions& given = impl->options;
  Result<client::Credentials> credentials = credentials_of(given, impl->loop);
  if (!credentials) return credentials.error();
  // gRPC takes it as an int.
  const auto dial_timeout =
      std::min(given.dial_timeout, std::chrono::milliseconds(std::numeric_limits<int>::max()));
  auto channels =
      GrpcChannelFactory::create(impl->loop, {.dial_timeout = dial_timeout, .tls = given.tls});
  if (!channels) return std::move(channels).error();
  impl->channels = *std::move(channels);

  CoreOptions core{
      .endpoints = given.endpoints,
      .dial_timeout = dial_timeout,
      .credentials = *std::move(credentials),
      .seed = random_seed(),
      .on_answer = [&loop = impl->loop] { loop.silence().answered_at = loop.now(); },
      .on_event = event_listener_of(given, impl->loop),
      .key_namespace = given.key_namespace,
      .sync = {.interval = Timeout(given.auto_sync_interval).length(),
               .has_tls_files = !given.tls.ca_file.empty() || !given.tls.cert_file.empty()},
      .on_endpoints =
          [raw = impl.get()](std::vector<std::string> names) {
            const std::lock_guard lock(raw->endpoints_mutex);
            raw->endpoints = std::move(names);
          }};
  // The task refers to `core`, so this wait must not end before it.
  const CallOptions no_limit{.timeout = std::chrono::milliseconds::max()};
  const Result<void> opened = impl->await<void>(
      no_limit, CallKind::read, [raw = impl.get(), &core](Instant, const Store::Done<void>& done) {
        auto made = StoreCore::open(raw->loop, *raw->channels, std::move(core));
        if (!made) return done(made.error());
        raw->core = *std::move(made);
        raw->start_checks();
        done({});
      });
  if (!opened) return opened.error();
  impl->loop.set_own_store(*impl->core);
  return Client(std::move(impl));
}

Result<GetResult> Client::get(Get get, const CallOptions& options) {
  return impl_->await<GetResult>(options, CallKind::read,
                                 impl_->bind(&StoreCore::get, std::move(get)));
}

Result<PutResult> Client::put(Put put, const CallOptions& options) {
  return impl_->await<PutResult>(options, CallKind::write,
                                 impl_->bind(&StoreCore::put, std::move(put)));
}

Result<DeleteResult> Client::erase(Delete erase, const CallOptions& options) {
  return impl_->await<DeleteResult>(options, CallKind::write,
                                    impl_->bind(&StoreCore::erase, std::move(erase)));
}

Result<TxnResult> Client::txn(Txn txn, const CallOptions& options) {
  const CallKind kind = is_read_only(txn) ? CallKind::read : CallKind::write;
  return impl_->await<TxnResult>(options, kind, impl_->bind(&StoreCore::txn, std::move(txn)));
}

Result<std::int64_t> Client::compact(std::int64_t revision, bool physical,
                                     const CallOptions& options) {
  return impl_->await<std::int64_t>(options, CallKind::write,
                                    impl_->bind(&StoreCore::compact, revision, physical));
}

void Client::async_get(Get get, const CallOptions& options, Store::Done<GetResult> done) {
  impl_->begin<GetResult>(options, CallKind::read, impl_->bind(&StoreCore::get, std::move(get)),
                          std::move(done));
}

void Client::async_put(Put put, const CallOptions& options, Store::Done<PutResult> done) {
  impl_->begin<PutResult>(options, CallKind::write, impl_->bind(&StoreCore::put, std::move(put)),
                          std::move(done));
}

void Client::async_txn(Txn txn, const CallOptions& options, Store::Done<TxnResult> done) {
  const CallKind kind = is_read_only(txn) ? CallKind::read : CallKind::write;
  impl_->begin<TxnResult>(options, kind, impl_->bind(&StoreCore::txn, std::move(txn)),
                          std::move(done));
}

Result<Grant> Client::grant(Duration ttl, LeaseId id, const CallOptions& options) {
  return impl_->await<Grant>(options, CallKind::write, impl_->bind(&StoreCore::grant, ttl, id));
}

Result<void> Client::revoke(LeaseId id, const CallOptions& options) {
  return impl_->await<void>(options, CallKind::write, impl_->bind(&StoreCore::revoke, id));
}

Result<Renewal> Client::renew(LeaseId id, const CallOptions& options) {
  return impl_->await<Renewal>(options, CallKind::read, impl_->bind(&StoreCore::renew, id));
}

Result<LeaseInfo> Client::lease_info(LeaseId id, bool with_keys, const CallOptions& options) {
  return impl_->await<LeaseInfo>(options, CallKind::read,
                                 impl_->bind(&StoreCore::lease_info, id, with_keys));
}

Result<std::vector<LeaseId>> Client::leases(const CallOptions& options) {
  return impl_->await<std::vector<LeaseId>>(options, CallKind::read,
                                            impl_->bind(&StoreCore::leases));
}

Store& Client::store() {
  return *impl_->core;
}
const ClientOptions& Client::options() const {
  return impl_->options;
}
ClientCounters Client::counters() const {
  return impl_->core->counters();
}

Result<void> Client::set_endpoints(std::vector<std::string> endpoints) {
  return impl_->await<void>(
      {.timeout = std::chrono::milliseconds::max()}, CallKind::read,
      [impl = impl_.get(), names = std::move(endpoints)](Instant, const Store::Done<void>& done) {
        const Result<bool> has_changed = impl->core->set_endpoints(names);
        if (!has_changed) return done(has_changed.error());
        if (*has_changed) impl->start_checks();
        done({});
      });
}

std::vector<std::string> Client::endpoints() const {
  const std::lock_guard lock(impl_->endpoints_mutex);
  return impl_->endpoints;
}

struct Watcher::State {
  explicit State(client::LoopExecutor& on) : loop(&on) {}

  void deliver(const WatchNotice& notice) {
    if (notice.kind == WatchNotice::Kind::compacted) return notices.end(notice);
    if (notice.kind == WatchNotice::Kind::failed) return notices.end(notice.error);
    notices.push(notice);
  }

  client::LoopExecutor* loop;
  std::shared_ptr<void> memory = loop->keep_in_memory();
  client::Mailbox<WatchNotice> notices;
  std::unique_ptr<WatchHandle> handle;  // only the loop uses it
};

Watcher Client::watch(Watch watch) {
  const auto state = std::make_shared<Watcher::State>(impl_->loop);
  impl_->loop.post([impl = impl_.get(), state, watch = std::move(watch)] {
    state->handle =
        impl->core->watch(watch, [weak = std::weak_ptr(state)](const WatchNotice& notice) {
          if (const auto strong = weak.lock()) strong->deliver(notice);
        });
  });
  return Watcher(state);
}

Watcher::Watcher(std::shared_ptr<State> state) : state_(std::move(state)) {}
Watcher::Watcher(Watcher&& other) noexcept = default;

Watcher& Watcher::operator=(Watcher&& other) noexcept {
  std::swap(state_, other.state_);
  return *this;
}

Watcher::~Watcher() {
  if (!state_) return;
  state_->loop->post([state = state_] { state->handle.reset(); });
}

Result<WatchNotice> Watcher::next(const std::stop_token& stop,
                                  std::optional<std::chrono::milliseconds> timeout) {
  return state_->notices.next(*state_->loop, stop, timeout);
}

}  // namespace conclave
