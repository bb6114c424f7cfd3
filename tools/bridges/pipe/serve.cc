#include "conclave/pipe/serve.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstddef>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <semaphore>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include <poll.h>
#include <unistd.h>

#include "conclave/base/text/format.h"
#include "conclave/client/grpc/process_settings.h"
#include "conclave/pipe/caches.h"
#include "conclave/pipe/calls.h"
#include "conclave/pipe/holds.h"
#include "conclave/pipe/keys.h"
#include "conclave/pipe/leaders.h"
#include "conclave/pipe/monitoring.h"
#include "conclave/pipe/output.h"
#include "conclave/pipe/registrations.h"
#include "conclave/pipe/services.h"
#include "conclave/pipe/shards.h"
#include "conclave/pipe/subprocesses.h"
#include "conclave/pipe/tasks.h"
#include "conclave/semaphore/semaphore.h"
#include "conclave/session/holder_pid.h"

namespace conclave::pipe_bridge {
namespace {

constexpr int kProtocol = 1;
constexpr std::size_t kLineMaxBytes = std::size_t{4} << 20;
// No further request is read while more than this many bytes of output are buffered.
constexpr std::size_t kOutputMaxBytes = std::size_t{16} << 20;
constexpr int kParentCheckMs = 200;
constexpr std::chrono::milliseconds kStoppedCheck{50};

using Batch = std::vector<Result<Request>>;

// Cuts the input into lines, and parses them.
class LineReader {
 public:
  void add(std::string_view bytes, Batch& requests) {
    while (!bytes.empty()) {
      const std::size_t end = bytes.find('\n');
      const std::string_view part = bytes.substr(0, end);
      if (!is_overlong_ && line_.size() + part.size() > kLineMaxBytes) {
        is_overlong_ = true;
        requests.emplace_back(Error{Errc::invalid_argument, "a line must not exceed 4 MiB"});
      }
      if (!is_overlong_) line_ += part;
      if (end == std::string_view::npos) return;
      if (!std::exchange(is_overlong_, false)) requests.push_back(Request::parse(line_));
      line_.clear();
      bytes.remove_prefix(end + 1);
    }
  }

 private:
  std::string line_;
  bool is_overlong_ = false;
};

// Passes each request to its operation, on the client's loop thread.
class Server {
 public:
  Server(const ServeOptions& options, Client& client, Output& output, EventLog& events)
      : calls_(options, client, output),
        holds_(calls_),
        registrations_(calls_),
        services_(calls_),
        caches_(calls_),
        leaders_(calls_),
        shards_(calls_, holds_),
        events_(events) {
    calls_.executor().post([this] { tick(); });
  }

  // Called on the main thread. Requests that follow `set_endpoints` wait until it has finished.
  void submit(Batch requests) {
    Batch part;
    for (Result<Request>& request : requests) {
      const bool is_change = request && request->has_op("set_endpoints");
      part.push_back(std::move(request));
      if (!is_change) continue;
      post(std::exchange(part, {}));
      const auto taken = std::make_shared<std::promise<std::function<void()>>>();
      calls_.executor().post(
          [this, taken] { taken->set_value(std::exchange(endpoint_change_, {})); });
      if (const std::function<void()> change = taken->get_future().get()) change();
    }
    if (!part.empty()) post(std::move(part));
  }

  void observe(const ClientEvent& event) {
    if (event.kind == ClientEvent::Kind::connected) calls_.note_connected(event.endpoint);
  }

  // Called on the main thread. Cancels the open requests, and releases everything.
  void close() {
    const auto closed = std::make_shared<std::promise<void>>();
    calls_.executor().post([this, closed] {
      calls_.executor().cancel(tick_timer_);
      services_.stop();
      calls_.cancel_all([this, closed] {
        calls_.executor().post([this, closed] { holds_.close([closed] { closed->set_value(); }); });
      });
    });
    closed->get_future().wait();
    calls_.join_workers();
    holds_.close_workers();
    registrations_.close();
  }

 private:
  // Passes the requests to the loop thread. Blocks while that thread is behind, so that a flood of
  // requests cannot delay the lease renewals.
  void post(Batch requests) {
    room_.acquire();
    calls_.executor().post([this, batch = std::make_shared<Batch>(std::move(requests))] {
      for (Result<Request>& request : *batch) handle(request);
      room_.release();
    });
  }

  void handle(Result<Request>& request) {
    if (request && is_in_use(request->id())) {
      request = Error{Errc::invalid_argument, formatted("the id {} is in use", request->id())};
    }
    if (!request)
      return calls_.output().send({{"id", nullptr}, {"error", json_of(request.error())}});
    Call call = calls_.begin(request->id(), request->text("op").value_or(""));
    if (const Result<void> begun = begin(call, *request); !begun)
      calls_.answer(call, begun.error());
  }

  bool is_in_use(RequestId id) const {
    return calls_.is_open(id) || holds_.has(id) || registrations_.has(id);
  }

  Result<void> begin(Call& call, Request& request) {
    const std::string& op = call.op;
    if (op == "lock") return holds_.lock(call, request);
    if (op == "lock_all") return holds_.lock_all(call, request);
    if (op == "once") return holds_.once(call, request);
    if (op == "set_limit") return set_limit(call, request);
    if (op == "release") return release(call, request);
    if (op == "commit_and_release") return holds_.commit_and_release(call, request);
    if (op == "campaign") return holds_.campaign(call, request);
    if (op == "semaphore") return holds_.semaphore(call, request);
    if (op == "take") return holds_.take(call, request);
    if (op == "add_tasks") return add_tasks(calls_, call, request);
    if (op == "queue_status") return read_queue_status(calls_, call, request);
    if (op == "retry_tasks") return retry_tasks(calls_, call, request);
    if (op == "heartbeat") return holds_.heartbeat(call, request);
    if (op == "downgrade") return holds_.downgrade(call, request);
    if (op == "guard_subprocesses") return holds_.guard_subprocesses(call, request);
    if (op == "guard_thread") return holds_.guard_thread(call, request);
    if (op == "get_checkpoint" || op == "put_checkpoint")
      return holds_.access_checkpoint(call, request);
    if (op == "leader") return read_leader(calls_, call, request);
    if (op == "leader_view") return leaders_.view(call, request);
    if (op == "copy_leader") return leaders_.copy(call, request);
    if (op == "close_leader") return leaders_.close(call, request);
    if (op == "publish") return publish_state(calls_, holds_, call, request);
    if (op == "register") return registrations_.announce(call, request);
    if (op == "step_aside") return registrations_.step_aside(call, request);
    if (op == "announced") return registrations_.look_up(call, request);
    if (op == "set_status") return registrations_.set_status(call, request);
    if (op == "instances") return services_.instances(call, request);
    if (op == "pick") return services_.pick(call, request);
    if (op == "copy_service") return services_.copy(call, request);
    if (op == "close_service") return services_.close(call, request);
    if (op == "join") return shards_.join(call, request);
    if (op == "give_back") return shards_.give_back(call, request);
    if (op == "locks") return read_locks(calls_, call, request);
    if (op == "break") return break_lock(calls_, call, request);
    if (op == "read") return read_keys(calls_, hold_of(request), call, request);
    if (op == "commit") return commit_keys(calls_, holds_, hold_of(request), call, request);
    if (op == "await_change") return await_key_change(calls_, call, request);
    if (op == "cache") return caches_.read(call, request);
    if (op == "sync_cache") return caches_.sync(call, request);
    if (op == "close_cache") return caches_.close(call, request);
    if (op == "log") return events_.subscribe(calls_, call, request);
    if (op == "report_changes") return calls_.report_changes(call, request);
    if (op == "set_endpoints") return set_endpoints(call, request);
    if (op == "counters") return read_counters(calls_, call, request);
    if (op == "get" || op == "put" || op == "delete") {
      return access_key(calls_, holds_, hold_of(request), call, request);
    }
    return Error{Errc::invalid_argument, "op must name an operation, such as \"lock\""};
  }

  While hold_of(Request& request) {
    const std::optional<RequestId> id = request.number("while");
    if (!id) return nullptr;
    if (const std::optional<std::int64_t> number = request.number("shard")) {
      const OwnedShard shard{*number, {request.needed_number("fence")}};
      return [this, id = *id, shard] { return shards_.txn(id, shard); };
    }
    return [this, id = *id] { return holds_.txn(id); };
  }

  Result<void> set_limit(Call& call, Request& request) {
    call.name = request.needed_text("name");
    const SemaphoreLimit limit{.total = {request.needed_number("limit")}};
    if (Result<void> good = request.check(); !good) return good;
    calls_.answer_with(call, [name = call.name, limit](Store& store) {
      return empty_response(Semaphore::set_limit(store, name, limit));
    });
    return {};
  }

  Result<void> release(const Call& call, Request& request) {
    const RequestId id = request.needed_number("of");
    const std::optional<std::string> outcome = request.text("outcome");
    std::string reason = outcome == "failed" ? request.text("reason").value_or("") : "";
    if (Result<void> good = request.check(); !good) return good;
    if (outcome && outcome != "finished" && outcome != "paused" && outcome != "unused" &&
        outcome != "failed") {
      return Error{Errc::invalid_argument, "outcome must be finished, failed, paused or unused"};
    }
    const bool was_open = id != call.id && calls_.cancel(id);
    if (holds_.has(id)) {
      holds_.release(call, id, outcome.value_or(""), std::move(reason));
    } else if (registrations_.has(id)) {
      registrations_.withdraw(call, id);
    } else if (was_open) {
      calls_.answer(call, Json::object());
    } else {
      return Error{Errc::not_held, "that request neither waits nor holds anything"};
    }
    return {};
  }

  // Client::set_endpoints() blocks, so submit() runs the change on the main thread.
  Result<void> set_endpoints(const Call& call, Request& request) {
    const std::vector<std::string> endpoints = request.texts("endpoints");
    if (Result<void> good = request.check(); !good) return good;
    endpoint_change_ = [this, call, endpoints, reader = calls_.started_reader()] {
      Result<void> done = calls_.client().set_endpoints(endpoints);
      if (done && reader != nullptr) done = reader->set_endpoints(endpoints);
      calls_.executor().post([this, call, done, endpoints] {
        if (done) calls_.note_given(endpoints);
        calls_.answer(call, empty_response(done));
      });
    };
    return {};
  }

  void tick() {
    const bool is_stopped = is_parent_stopped();
    calls_.guide_reader();
    // Skip the tick if the program has stopped reading, so that ticks do not pile up.
    if (calls_.output().backlog_bytes() <= 2 * kOutputMaxBytes) {
      registrations_.report_states();
      leaders_.send_copies();
      services_.tick();
      Json event{{"event", "tick"}, {"valid_until_ns", holds_.valid_until_ns()}};
      if (const std::optional<Error> refusal = holds_.refusal())
        event["refusal"] = refusal->message;
      calls_.output().send(event);
    }
    // Block this thread while the parent is stopped, so that no session is renewed. When the parent
    // resumes, it reads the tick above, and so does not consider this process hung.
    while (is_stopped && is_parent_stopped()) {
      holds_.watch_subprocesses();  // Subprocesses may run on while the parent is stopped.
      std::this_thread::sleep_for(kStoppedCheck);
    }
    const Duration interval =
        std::min<Duration>(Duration(calls_.options().ttl) / 10, std::chrono::seconds(1));
    tick_timer_ = calls_.executor().run_at(calls_.executor().now() + interval, [this] { tick(); });
  }

  Calls calls_;
  Holds holds_;
  Registrations registrations_;
  Services services_;
  Caches caches_;
  LeaderViews leaders_;
  Shards shards_;
  EventLog& events_;
  std::function<void()> endpoint_change_;
  Executor::TimerId tick_timer_ = 0;
  std::counting_semaphore<2> room_{2};  // limits the batches queued for the loop thread
};

// Reads until the input ends or the parent exits. A fork of the parent may keep the input open.
void read_requests(Server& server, Output& output, pid_t parent) {
  LineReader reader;
  std::vector<char> bytes(std::size_t{64} << 10);
  while (::getppid() == parent) {
    const std::size_t backlog = output.backlog_bytes();
    const short wanted = backlog > kOutputMaxBytes ? 0 : POLLIN;
    std::array<pollfd, 3> polled{{{STDIN_FILENO, wanted, 0},
                                  {backlog > 0 ? STDOUT_FILENO : -1, POLLOUT, 0},
                                  {output.backlog_fd(), POLLIN, 0}}};
    if (::poll(polled.data(), polled.size(), kParentCheckMs) <= 0) continue;
    if (polled[1].revents != 0 || polled[2].revents != 0) output.flush();
    if (polled[0].revents == 0) continue;
    if (wanted == 0) return;
    const ssize_t count = ::read(STDIN_FILENO, bytes.data(), bytes.size());
    if (count < 0 && (errno == EINTR || errno == EAGAIN)) continue;
    if (count <= 0) return;
    Batch requests;
    reader.add({bytes.data(), static_cast<std::size_t>(count)}, requests);
    if (!requests.empty()) server.submit(std::move(requests));
  }
}

// Flushes the output. Gives up if the program reads nothing for a second.
void write_last_responses(Output& output) {
  pollfd writable{STDOUT_FILENO, POLLOUT, 0};
  while (output.backlog_bytes() > 0 && ::poll(&writable, 1, 1000) > 0) output.flush();
}

}  // namespace

Result<void> serve(ServeOptions options) {
  const pid_t parent = ::getppid();
  session::holder_pid = parent;
  ::signal(SIGPIPE, SIG_IGN);
  // A service manager signals all of a service's processes at once, while the parent may still be
  // working under its locks. So ignore the signals, and release the locks when the parent exits.
  if (::isatty(STDIN_FILENO) == 0) {
    for (const int signal : {SIGINT, SIGTERM, SIGHUP}) ::signal(signal, SIG_IGN);
  }
  Output output(STDOUT_FILENO);
  // Never write to stderr, which may be a pipe that nobody reads.
  options.client.on_request_failed = nullptr;
  options.client.on_clusters_differ = [&output](const std::string& line) { output.warn(line); };
  options.client.on_warning = options.client.on_clusters_differ;
  options.client.on_login_refused = [&output](const Error& error) {
    output.warn("the cluster refuses the login: " + error.message);
  };
  EventLog events(output);
  // Declared before the client, whose destructor runs handlers that use the server.
  std::optional<Server> server;
  options.client.on_event = [&events, &server](const ClientEvent& event) {
    events.report(event);
    if (server) server->observe(event);
  };
  client::keep_grpc_until_exit();
  Result<Client> client = Client::connect(options.client);
  if (!client) return client.error();
  output.send({{"event", "hello"},
               {"protocol", kProtocol},
               {"release", options.release},
               {"ttl_ms", std::chrono::milliseconds(options.ttl).count()}});
  read_requests(server.emplace(options, *client, output, events), output, parent);
  server->close();
  write_last_responses(output);
  return {};
}

}  // namespace conclave::pipe_bridge
