#include "conclave/pipe/calls.h"

#include <algorithm>
#include <cstddef>
#include <utility>
#include <variant>

namespace conclave::pipe_bridge {

Json json_of(const Error& error) {
  return {{"code", std::string(name_of(error.code))}, {"message", error.message}};
}

Client& Calls::reader() {
  if (!reader_) {
    ClientOptions options = options_.client;
    options.endpoints = given_;
    if (std::ranges::count(client_.endpoints(), connected_) >
        std::ranges::count(given_, connected_))
      options.endpoints.push_back(connected_);
    options.on_event = [this](const ClientEvent& event) {
      executor().post([this, event] { options_.client.on_event(event); });
    };
    reader_ = Client::connect(std::move(options));
  }
  // The files with the certificates may be gone by now.
  return *reader_ ? **reader_ : client_;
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
  if (open_.empty()) return done();
  all_answered_ = std::move(done);
  for (auto& [id, source] : std::map(open_)) source.request_stop();
}

void Calls::run_blocking(std::function<Executor::Task()> work) {
  Worker& worker = *std::ranges::min_element(workers_, {}, &Worker::jobs);
  if (!worker.thread) worker.thread = std::make_unique<WorkThread>();
  ++worker.jobs;
  worker.thread->run_soon([this, &worker, work = std::move(work)] {
    executor().post([&worker, then = work()] {
      --worker.jobs;
      then();
    });
  });
}

void Calls::join_workers() {
  for (Worker& worker : workers_) {
    if (worker.thread) worker.thread->cancel();
  }
  reader_.reset();
}

}  // namespace conclave::pipe_bridge
