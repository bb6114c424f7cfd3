#pragma once

#include <array>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "conclave/base/os/work_thread.h"
#include "conclave/client/client.h"
#include "conclave/pipe/output.h"
#include "conclave/pipe/request.h"
#include "conclave/pipe/serve.h"

namespace conclave::pipe_bridge {

struct Call {
  RequestId id = 0;
  std::string op{};
  std::string name{};      // the name of the lock, election, semaphore or service
  std::stop_token stop{};  // signals that the program cancelled the request or closed the input
};

Json json_of(const Error& error);
inline Result<Json> empty_response(const Result<void>& done) {
  return done ? Result<Json>(Json::object()) : done.error();
}
// Builds the JSON field `guard` from the compares that an instance is still registered.
Json guard_of(const std::vector<Compare>& still_registered);

// Holds what all operations share: the client, the output, and the requests that have not been
// answered yet.
//
// Like every class in this folder except Output, it may be used only on the client's loop thread.
class Calls {
 public:
  Calls(const ServeOptions& options, Client& client, Output& output)
      : options_(options), client_(client), output_(output), given_(options.client.endpoints) {}

  const ServeOptions& options() const { return options_; }
  Client& client() const { return client_; }
  // Returns a second client, so that loading a large cache does not delay the session renewals of
  // client(). The second client's handlers must post their work to executor().
  Client& reader();
  Client* started_reader() { return reader_ && *reader_ ? &**reader_ : nullptr; }
  // These record the configured endpoints and the endpoint that client() is connected to. reader()
  // starts with both, because all configured members may have been replaced by then.
  void note_given(std::vector<std::string> endpoints) { given_ = std::move(endpoints); }
  void note_connected(std::string endpoint) { connected_ = std::move(endpoint); }
  // Call this regularly, so that reader() follows membership changes. If client() knows members
  // that reader() does not, reader() is given the endpoint that client() is connected to.
  void guide_reader();
  ClientCounters counters() const;  // adds up the counters of client() and reader()
  Executor& executor() const { return client_.store().executor(); }
  Output& output() const { return output_; }
  Instant request_deadline() const { return executor().now() + options_.client.request_timeout; }

  // Maps a TTL to the latest lease that was granted for puts with that TTL.
  std::map<Duration, Grant> expiries;

  Call begin(RequestId id, std::string op);
  // Sends the reply. Call this exactly once for each call.
  void answer(const Call& call, Result<Json> result);
  // Like answer(), but for a reply that may be large. `make` builds the reply on a worker thread.
  void answer_from_worker(const Call& call, std::function<Json()> make);
  // Runs `work`, which may block, on a worker thread, and replies with its result.
  void answer_with(const Call& call, std::function<Result<Json>(Store&)> work);
  Result<void> report_changes(const Call& call, Request& request);
  // Returns the reply fields `revision` and `changed`, if the program asked for them with
  // `report_changes`. `keys` holds the key of each operation in the transaction.
  Json changes_of(const std::vector<std::string>& keys, const TxnResult& done) const;
  bool is_open(RequestId id) const { return open_.contains(id); }
  // Asks the call to stop. Returns false if no call with this id is open.
  bool cancel(RequestId id);
  // Cancels all calls, and runs `done` once all of them have been answered.
  void cancel_all(std::function<void()> done);

  // Runs `work` on a worker thread, and then runs the task that `work` returns on the loop thread.
  // Use this for the few library calls that have no asynchronous form.
  void run_blocking(std::function<Executor::Task()> work);
  // Like run_blocking(), but on a dedicated thread, for work that may wait for hours.
  Result<void> run_waiting(std::function<Executor::Task()> work);
  // Stops the worker threads. Call this on the main thread, once no more requests can arrive.
  void join_workers();

 private:
  struct Worker {
    std::unique_ptr<WorkThread> thread;  // the worker's thread, or null until it is first needed
    int jobs = 0;
  };

  void finish(RequestId id, std::string line);
  std::vector<std::string> reader_endpoints() const;

  const ServeOptions& options_;
  Client& client_;
  std::optional<Result<Client>> reader_;
  Output& output_;
  std::vector<std::string> given_;
  std::string connected_;
  std::map<RequestId, std::stop_source> open_;
  std::function<void()> all_answered_;
  bool reports_changes_ = false;
  bool is_guiding_ = false;
  bool is_closing_ = false;
  // The first worker's thread starts at once, as a fallback if no further thread can be started.
  std::array<Worker, 16> workers_{Worker{std::make_unique<WorkThread>()}};
};

}  // namespace conclave::pipe_bridge
