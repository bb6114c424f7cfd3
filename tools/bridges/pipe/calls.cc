#include "conclave/pipe/calls.h"

#include <algorithm>
#include <utility>

namespace conclave::pipe_bridge {

Json json_of(const Error& error) {
  return {{"code", std::string(name_of(error.code))}, {"message", error.message}};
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
  output_.send(message);
  open_.erase(call.id);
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
}

}  // namespace conclave::pipe_bridge
