#include <algorithm>
#include <chrono>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <utility>

#include <poll.h>

#include "conclave/cli/exit_status.h"
#include "conclave/cli/signals.h"
#include "conclave/cli/verbs/verb_table.h"
#include "conclave/mirror/cluster_target.h"
#include "conclave/mirror/copier.h"
#include "conclave/mirror/directory_target.h"
#include "conclave/session/await.h"

namespace conclave::cli {
namespace {

class ClientLink final : public mirror::Link {
 public:
  ClientLink(Client client, std::stop_token stop)
      : client_(std::move(client)), stop_(std::move(stop)) {}

  std::uint64_t cluster_id() override {
    Store& store = client_.store();
    const auto id = session::await<Result<std::uint64_t>>(
        store.executor(), [&store](const auto& set) { set(store.cluster_id()); });
    return id ? *id : 0;
  }
  Result<GetResult> get(const Get& get, Duration timeout) override {
    return client_.get(get, within(timeout));
  }
  Result<PutResult> put(const Put& put, Duration timeout) override {
    return client_.put(put, within(timeout));
  }
  Result<TxnResult> txn(const Txn& txn, Duration timeout) override {
    return client_.txn(txn, within(timeout));
  }
  Result<Grant> grant(LeaseId id, Duration ttl, Duration timeout) override {
    return client_.grant(ttl, id, within(timeout));
  }
  Result<Renewal> renew(LeaseId id, Duration timeout) override {
    return client_.renew(id, within(timeout));
  }
  Result<LeaseInfo> lease_info(LeaseId id, Duration timeout) override {
    return client_.lease_info(id, false, within(timeout));
  }
  void watch(const std::optional<Watch>& watch) override {
    watcher_.reset();
    if (watch) watcher_.emplace(client_.watch(*watch));
  }
  Result<WatchNotice> next(Duration timeout) override {
    if (!watcher_) return Error{Errc::unavailable, "there is no watch"};
    return watcher_->next(stop_, within(timeout).timeout);
  }

 private:
  CallOptions within(Duration timeout) const {
    return {.timeout = std::chrono::ceil<std::chrono::milliseconds>(timeout), .stop = stop_};
  }

  Client client_;
  std::stop_token stop_;
  std::optional<Watcher> watcher_;
};

class MirrorProcess final : public mirror::Process {
 public:
  MirrorProcess(const std::stop_token& stop, bool quiet)
      : stop_(stop), stopped_(stop), quiet_(quiet) {}

  Instant now() override { return BootClock::now(); }
  bool is_stopped() override { return stop_.stop_requested(); }
  void pause(Duration time) override {
    pollfd source{stopped_.fd(), POLLIN, 0};
    ::poll(&source, 1, static_cast<int>(time / std::chrono::milliseconds(1)));
  }
  void warn(const std::string& line) override { say(line); }
  void inform(const std::string& line) override {
    if (!quiet_) say(line);
  }

 private:
  std::stop_token stop_;
  StopEvent stopped_;
  bool quiet_;
};

bool names_directory(const std::string& to) {
  if (to.find("://") != std::string::npos) return false;
  std::error_code unknown;  // on an error, `to` does not count as a directory
  return to.find('/') != std::string::npos || std::filesystem::is_directory(to, unknown);
}

std::uint64_t draw() {
  std::random_device device;
  return (static_cast<std::uint64_t>(device()) << 32) | device();
}

Result<Client> connect_to(const Arguments& arguments) {
  ClientOptions options;
  options.endpoints = arguments.list("to");
  options.dial_timeout = arguments.duration("dial-timeout");
  options.request_timeout = arguments.duration("command-timeout");
  options.tls.ca_file = arguments.text("dest-cacert");
  options.tls.cert_file = arguments.text("dest-cert");
  options.tls.key_file = arguments.text("dest-key");
  set_login(arguments, "dest-", options);
  auto client = Client::connect(std::move(options));
  const std::string to = arguments.text("to");
  if (client || to.find(':') != std::string::npos) return client;
  return Error{Errc::invalid_argument, "--to: " + to +
                                           " is no endpoint, such as 10.1.0.1:2379, and no "
                                           "directory; for a new directory write " +
                                           to + "/"};
}

Result<void> copy_keys(const Arguments& arguments, Client client, const std::stop_token& stop) {
  const mirror::CopierOptions options{.prefix = arguments.operands.at(0),
                                      .once = arguments.is_set("once"),
                                      .replaces = arguments.is_set("replace")};
  const Duration timeout = arguments.duration("command-timeout");
  MirrorProcess process(stop, arguments.is_set("quiet"));
  ClientLink from(std::move(client), stop);
  mirror::Peer source(from, process, {"the source", options.prefix, timeout, options.once});
  if (names_directory(arguments.text("to"))) {
    mirror::DirectoryTarget target(process, arguments.text("to"), options.replaces);
    return mirror::Copier(source, target, options).run();
  }
  Result<Client> other = connect_to(arguments);
  if (!other) return other.error();
  const std::string prefix =
      arguments.has("dest-prefix") ? arguments.text("dest-prefix") : options.prefix;
  ClientLink to(std::move(*other), stop);
  mirror::Peer destination(to, process, {"--to", prefix, timeout, options.once});
  mirror::ClusterTarget target(destination, source,
                               {prefix, options.replaces, !options.once, draw()});
  mirror::Copier copier(source, target, options);
  source.while_waiting = [&target] { target.keep_leases(); };
  destination.while_waiting = [&copier] { copier.drop_watch(); };
  return copier.run();
}

}  // namespace

int run_mirror(const Invocation& invocation) {
  const Arguments& arguments = invocation.arguments;
  if (arguments.text("to").empty()) {
    return fail({Errc::invalid_argument, "mirror needs --to with endpoints or a directory"});
  }
  auto options = client_options(arguments);
  if (!options) return fail(options.error());
  const Signals signals(/*with_command=*/false);
  StopOnSignal stop(signals);
  const int status = [&] {
    auto client = Client::connect(std::move(*options));
    if (!client) return fail(client.error());
    const Result<void> done = copy_keys(arguments, std::move(*client), stop.token());
    return done || stop.token().stop_requested() ? 0 : fail(done.error());
  }();
  if (const auto signal = stop.finish()) die_by(*signal);
  return status;
}

}  // namespace conclave::cli
