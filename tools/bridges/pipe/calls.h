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

// A request that has no answer yet.
struct Call {
  RequestId id = 0;
  std::string op{};
  std::string name{};      // of its lock, election, semaphore or service
  std::stop_token stop{};  // fires when the sender releases the request, or the input ends
};

Json json_of(const Error& error);

// What all operations share: the client, the output, and the requests that have no answer yet.
//
// Threads: as everything in this room but Output, it is used by the client's loop thread only.
class Calls {
 public:
  Calls(const ServeOptions& options, Client& client, Output& output)
      : options_(options), client_(client), output_(output), given_(options.client.endpoints) {}

  const ServeOptions& options() const { return options_; }
  Client& client() const { return client_; }
  // A second client, for caches. Loading many keys keeps a client's loop thread busy,
  // and that of client() renews the sessions. Handlers must post their work to executor().
  Client& reader();
  Client* started_reader() { return reader_ && *reader_ ? &**reader_ : nullptr; }
  // reader() starts with the given endpoints, and with the one that client() has connected to,
  // since all given members may have been replaced by then.
  void note_given(std::vector<std::string> endpoints) { given_ = std::move(endpoints); }
  void note_connected(std::string endpoint) { connected_ = std::move(endpoint); }
  // Call it regularly. While client() knows members that reader() has yet to learn, it tells
  // reader() of the one that answers.
  void guide_reader();
  ClientCounters counters() const;  // of both clients
  Executor& executor() const { return client_.store().executor(); }
  Output& output() const { return output_; }
  Instant request_deadline() const { return executor().now() + options_.client.request_timeout; }

  Call begin(RequestId id, std::string op);
  // Exactly once for each call.
  void answer(const Call& call, Result<Json> result);
  // Instead of answer(), for an answer that may be long. `make` runs on another thread.
  void answer_from_worker(const Call& call, std::function<Json()> make);
  // The operation `report_changes`.
  Result<void> report_changes(const Call& call, Request& request);
  // What that adds to the answer of a write. `keys` are those of its operations, in their order.
  Json changes_of(const std::vector<std::string>& keys, const TxnResult& done) const;
  bool is_open(RequestId id) const { return open_.contains(id); }
  // False: no such call is open.
  bool cancel(RequestId id);
  // Cancels all calls, and runs `done` when each has its answer.
  void cancel_all(std::function<void()> done);

  // For the few calls of the library that only have a blocking form. Runs `work` on another thread,
  // and then the task that it returns on the loop thread.
  void run_blocking(std::function<Executor::Task()> work);
  // From the main thread, once no further request can arrive.
  void join_workers();

 private:
  struct Worker {
    std::unique_ptr<WorkThread> thread;  // started when it is first needed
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
  std::array<Worker, 16> workers_;
};

}  // namespace conclave::pipe_bridge
