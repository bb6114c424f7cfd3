// Uses the declarations that release 0.3 added, on a server of its own. Options are given by name
// and by position, so a new field has to come after those of 0.3.

#include <chrono>
#include <cstdint>
#include <cstdio>
#include <future>
#include <optional>
#include <stdexcept>
#include <stop_token>
#include <string>
#include <utility>

#include <boost/asio/bind_executor.hpp>
#include <boost/asio/io_context.hpp>
#include <conclave/base/timeout.h>
#include <conclave/client/client.h>
#include <conclave/election/candidate.h>
#include <conclave/embedded/server.h>
#include <conclave/lock/mutex.h>
#include <conclave/rollout/rollout.h>
#include <conclave/session/asio.h>

namespace {

using namespace conclave;
using namespace std::chrono_literals;

void expect(bool holds, const char* what) {
  if (!holds) throw std::runtime_error(what);
}

void expect(const Result<void>& done) {
  if (!done) throw std::runtime_error(done.error().message);
}

void use_timeouts_and_reasons(Client& client) {
  Session session = Session::open(client, {.ttl = 60s}).value();
  Mutex mutex(session, "deploy");
  Lock lock = mutex.try_acquire_for(std::chrono::hours::max()).value();
  Result<void> (Lock::*const release)(Timeout) = &Lock::release;
  expect((lock.*release)(Timeout::until(std::chrono::steady_clock::now() + 60s)));
  expect(Timeout(1.5s).length() == 1500ms, "a time-out takes any duration");
  const Error error = client.get(Get{.key = "a", .revision = 1'000'000}).error();
  const auto& [code, message] = error;
  expect(code == Errc::refused && !message.empty(), "an error has two parts");
  expect(error.reason == ErrorReason::future_revision, "and a reason");
}

void use_handlers(Client& client) {
  boost::asio::io_context context;
  const auto wait_for = [&context]<class Value>(std::optional<Result<Value>>& outcome) {
    context.restart();
    return boost::asio::bind_executor(
        context, [&outcome](Result<Value> result) { outcome.emplace(std::move(result)); });
  };
  std::optional<Result<PutResult>> put;
  async_put(client, Put{.key = "a", .value = "1"}, wait_for(put));
  context.run();
  std::optional<Result<GetResult>> got;
  async_get(client, Get{.key = "a"}, wait_for(got));
  context.run();
  expect(put.value().has_value() && got.value().value().kvs.at(0).value == "1", "a put is read");

  std::optional<Result<Session>> opened;
  async_open_session(client, SessionOptions{.ttl = 60s}, wait_for(opened));
  context.run();
  Session& session = opened.value().value();
  std::optional<Result<void>> lost;
  std::optional<Result<void>> closed;
  async_lost(session, wait_for(lost));
  async_close(session, wait_for(closed));
  context.run();
  expect(closed.value());
  expect(lost.has_value(), "closing ends the wait for a loss");
}

void use_election(Client& client) {
  std::promise<void> promoted;
  bool was_promoted = false;
  const auto on_leader = [&](const Leadership&, const std::stop_token&) -> Result<void> {
    if (!std::exchange(was_promoted, true)) promoted.set_value();
    return {};
  };
  const auto follow = [](const Leader&, const std::stop_token&) -> Result<void> { return {}; };
  const auto read_position = []() -> Result<std::int64_t> { return 5000; };
  const CandidateOptions options{{.ttl = 60s}, 0,     false, true,   on_leader,
                                 {},           {},    {},    follow, read_position,
                                 std::nullopt, false, true};
  Candidate candidate = Candidate::start(client, "db", "first", options).value();
  promoted.get_future().get();
  const PauseOptions patient{false, std::stop_token(), std::nullopt};
  expect(Election::pause(client, "db", patient).value().changed, "it is paused");
  expect(Election::status(client, "db").value().pause.has_value(), "the pause is shown");
  expect(Election::resume(client, "db").value().changed, "it is resumed");
  const HandOverOptions gently{false, std::stop_token(), std::nullopt, [](const std::string&) {}};
  expect(!Election::step_down(client, "db", gently), "nobody else could lead");
  expect(!Election::hand_over(gently, client, "db", "second"), "that one does not campaign");
  expect(!Election::forget(client, "db", "second"), "and is not remembered");
  expect(Election::history(client, "db").value().at(0).leader == "first", "the term is recorded");
  expect(candidate.close());
}

void use_guarded_plan(Client& client) {
  const Rollout rollout(client, "upgrades");
  const RolloutPlan plan{"v1",
                         1,
                         Share{1},
                         std::nullopt,
                         {},
                         {},
                         0ms,
                         1,
                         1h,
                         false,
                         {},
                         {},
                         {RolloutPlan::KeepUp{"web", 1}},
                         false,
                         {RolloutPlan::Host{"web-1", "a"}}};
  expect(rollout.order({.kind = RolloutOrder::Kind::start, .plan = plan}));
  expect(rollout.terms().value().plan == plan, "the plan is stored");
  expect(client.put("+svc/web/one/instance", "address=10.0.0.7:80\n").has_value(), "it is there");
  const RolloutRequest request{"web-1", "a", "machine", false, 10s, "10.0.0.7"};
  expect(rollout.try_acquire(request).value().refusal.reason == RolloutReason::keep_up,
         "the last instance stays up");
}

}  // namespace

int main(int argc, char** argv) try {
  if (argc != 2) return std::puts("usage: program DATA_DIR"), 2;
  const EmbeddedServer server = EmbeddedServer::start({"embedded", argv[1]}).value();
  Client client = Client::connect({.endpoints = server.endpoints(),
                                   .request_timeout = 60s,
                                   .on_login_refused = [](const Error&) {},
                                   .on_request_failed = [](const Error&) {}})
                      .value();
  use_timeouts_and_reasons(client);
  use_handlers(client);
  use_election(client);
  use_guarded_plan(client);
  return 0;
} catch (const std::exception& failure) {
  std::printf("failed: %s\n", failure.what());
  return 1;
}
