#include "conclave/pipe/calls.h"

#include <algorithm>
#include <cstddef>
#include <thread>
#include <utility>
#include <variant>

#include "conclave/base/os/resources.h"
#include "conclave/base/text/input_limits.h"

namespace conclave::pipe_bridge {

Json json_of(const Error& error) {
  return {{"code", std::string(name_of(error.code))}, {"message", abridged_message(error.message)}};
}

Json guard_of(const std::vector<Compare>& still_registered) {
  Json guard = Json::array({still_registered.front().key});
  for (const Compare& each : still_registered) guard += static_cast<std::uint64_t>(each.number);
  return guard;
}

std::vector<std::string> Calls::reader_endpoints() const {
  std::vector<std::string> endpoints = given_;
  if (std::ranges::count(client_.endpoints(), connected_) > std::ranges::count(given_, connected_))
    endpoints.push_back(connected_);
  return endpoints;
}

// Gives the reader only the endpoint that client() is connected to and has verified. The reader
// would trust any endpoint that it is given, but a discovered endpoint may lead to another cluster.
void Calls::guide_reader() {
  Client* const reader = is_closing_ || is_guiding_ ? nullptr : started_reader();
  if (reader == nullptr) return;
  const auto is_new = [known = reader->endpoints()](const std::string& endpoint) {
    return std::ranges::count(known, endpoint) == 0;
  };
  if (std::ranges::none_of(client_.endpoints(), is_new)) return;
  is_guiding_ = true;
  // An idle client would not notice that its member is gone. An empty txn needs no permission.
  client_.async_txn({}, {}, [this, reader, is_new](const Result<TxnResult>&) {
    if (is_closing_) return;
    const std::vector<std::string> endpoints = reader_endpoints();
    is_guiding_ = std::ranges::any_of(endpoints, is_new);
    if (!is_guiding_) return;
    run_blocking([this, reader, endpoints] {
      static_cast<void>(reader->set_endpoints(endpoints));  // After an error, a tick tries again.
      return Executor::Task([this] { is_guiding_ = false; });
    });
  });
}

Client& Calls::reader() {
  if (!reader_) {
    ClientOptions options = options_.client;
    options.endpoints = reader_endpoints();
    options.on_event = [this](const ClientEvent& event) {
      executor().post([this, event] { options_.client.on_event(event); });
    };
    reader_ = Client::connect(std::move(options));
    guide_reader();
  }
  // Fall back to the main client, because the certificate files may be gone by now.
  Client* const reader = started_reader();
  return reader != nullptr ? *reader : client_;
}

ClientCounters Calls::counters() const {
  ClientCounters sum = client_.counters();
  const ClientCounters more = reader_ && *reader_ ? (*reader_)->counters() : ClientCounters();
  sum.calls += more.calls;
  sum.failed_calls += more.failed_calls;
  sum.retries += more.retries;
  sum.reconnections += more.reconnections;
  return sum;
}

Call Calls::begin(RequestId id, std::string op) {
  return {.id = id, .op = std::move(op), .stop = open_[id].get_token()};
}

void Calls::answer(const Call& call, Result<Json> result) {
  Json message = Json::object();
  if (result) {
    message = *std::move(result);
  } else {
    message["error"] = json_of(options_.explain(result.error(), call.op, call.name));
  }
  message["id"] = call.id;
  finish(call.id, Output::line_of(message));
}

void Calls::answer_from_worker(const Call& call, std::function<Json()> make) {
  run_blocking([this, id = call.id, make = std::move(make)]() -> Executor::Task {
    Json message = make();
    message["id"] = id;
    return [this, id, line = Output::line_of(message)]() mutable { finish(id, std::move(line)); };
  });
}

void Calls::answer_with(const Call& call, std::function<Result<Json>(Store&)> work) {
  run_blocking([this, call, work = std::move(work)]() -> Executor::Task {
    return [this, call, result = work(client_)] { answer(call, result); };
  });
}

Result<void> Calls::report_changes(const Call& call, Request& request) {
  if (Result<void> good = request.check(); !good) return good;
  reports_changes_ = true;
  answer(call, Json::object());
  return {};
}

Json Calls::changes_of(const std::vector<std::string>& keys, const TxnResult& done) const {
  if (!reports_changes_) return Json::object();
  Json changed = Json::array();
  for (std::size_t i = 0; i < std::min(keys.size(), done.results.size()); ++i) {
    const auto* gone = std::get_if<DeleteResult>(&done.results[i]);
    if (gone == nullptr || gone->deleted > 0) changed.push_back(keys[i]);
  }
  return {{"revision", done.revision}, {"changed", std::move(changed)}};
}

void Calls::finish(RequestId id, std::string line) {
  output_.send_line(std::move(line));
  open_.erase(id);
  if (open_.empty() && all_answered_) std::exchange(all_answered_, nullptr)();
}

bool Calls::cancel(RequestId id) {
  const auto found = open_.find(id);
  if (found == open_.end()) return false;
  std::stop_source(found->second).request_stop();
  return true;
}

void Calls::cancel_all(std::function<void()> done) {
  is_closing_ = true;
  if (open_.empty()) return done();
  all_answered_ = std::move(done);
  for (auto& [id, source] : std::map(open_)) source.request_stop();
}

void Calls::run_blocking(std::function<Executor::Task()> work) {
  Worker& idlest = *std::ranges::min_element(workers_, {}, &Worker::jobs);
  const auto start = [&idlest] { idlest.thread = std::make_unique<WorkThread>(); };
  Worker& worker = idlest.thread || try_to_start(start) ? idlest : workers_.front();
  ++worker.jobs;
  worker.thread->run_soon([this, &worker, work = std::move(work)] {
    executor().post([&worker, then = work()] {
      --worker.jobs;
      then();
    });
  });
}

Result<void> Calls::run_waiting(std::function<Executor::Task()> work) {
  const auto thread = std::make_shared<std::thread>();
  // Destroy `work` on the loop thread, because its captures' destructors may wait for that thread.
  auto run = [this, thread, work = std::move(work)]() mutable {
    Executor::Task then = work();
    executor().post([then = std::move(then), thread, owned = std::exchange(work, nullptr)] {
      thread->join();
      then();
    });
  };
  return try_to_start([&] { *thread = std::thread(std::move(run)); });
}

void Calls::join_workers() {
  for (Worker& worker : workers_) {
    if (worker.thread) worker.thread->cancel();
  }
  reader_.reset();
}

}  // namespace conclave::pipe_bridge
