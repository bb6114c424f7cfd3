#include "tests/sim/recipes/supervised_process.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "conclave/runner/guardian/deadline.h"

namespace conclave::sim {

using namespace std::chrono_literals;

SupervisedProcess::SupervisedProcess(ModelServer& server, Weather weather, int& sessions_lost,
                                     std::string what, Duration ttl,
                                     std::optional<Duration> timeout)
    : RecipeProcess(server, weather, false, sessions_lost),
      what_(std::move(what)),
      wait_(what_, ttl, executor_.now(), timeout) {
  session_config_.ttl = ttl;
  session_config_.margin = session::default_margin(ttl);
  session_config_.renew_interval = renew_interval_for(ttl);
}

void SupervisedProcess::start() {
  session_config_.open_timeout = wait_.open_timeout(executor_.now(), 5s);
  session_ =
      std::make_shared<session::SessionCore>(client_, session_config_, world_.random().next());
  session_->open([this](const Result<void>& opened) {
    const Instant now = executor_.now();
    if (!opened) return try_again(wait_.on_no_session(now, opened.error()));
    session_->relax_while_waiting();
    pause(wait_.on_session(now).pause.value(), [this, now](const Result<void>&) { attempt(now); });
  });
}

void SupervisedProcess::on_no_turn(const Error& error) {
  executor_.post([this, step = wait_.on_no_turn(executor_.now(), error)] {
    session_->close({Errc::session_lost, "closed"},
                    [this, step](const Result<void>&) { try_again(step); });
  });
}

void SupervisedProcess::try_again(const runner::WaitMachine::Step& step) {
  const auto fail = [this, error = step.error] {
    const int timed_out = static_cast<int>(ExitStatus::timed_out);
    on_wait_failed(
        runner::report_of_failed_wait(what_, error, timed_out, [] { return ""; }).outcome);
  };
  if (!step.pause) return fail();
  pause(*step.pause, [this, fail](const Result<void>& paused) { paused ? start() : fail(); });
}

void SupervisedProcess::pause(Duration length,
                              const std::function<void(const Result<void>&)>& then) {
  const Instant end = executor_.now() + length;
  const Result<void> paused =
      wait_.is_over(end) ? Error{Errc::timed_out, "the wait timed out"} : Result<void>();
  executor_.run_at(std::min(end, wait_.deadline().value_or(end)), [then, paused] { then(paused); });
}

}  // namespace conclave::sim
