#include "conclave/pipe/holds.h"

#include <algorithm>
#include <chrono>
#include <climits>
#include <cstddef>
#include <ranges>
#include <thread>
#include <utility>
#include <vector>

#include <unistd.h>

#include "conclave/base/overloaded.h"
#include "conclave/base/text/base64.h"
#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/machine/actions.h"
#include "conclave/runner/guardian/deadline.h"
#include "conclave/runner/guardian/process_tree.h"
#include "conclave/runner/supervisor/outer_holds.h"
#include "conclave/runner/supervisor/wait_machine.h"
#include "conclave/semaphore/entries.h"
#include "conclave/semaphore/semaphore.h"
#include "conclave/session/key_roots.h"
#include "conclave/session/store_calls.h"
#include "conclave/session/turn/claim.h"

namespace conclave::pipe_bridge {
namespace {

constexpr std::size_t kNamesMax = 10'000;
constexpr Duration kSubprocessCheck = std::chrono::milliseconds(20);

std::string name_above(const std::string& key) {
  const std::size_t slash = key.rfind('/');
  return key.substr(0, slash == std::string::npos ? 0 : slash);
}

Error false_holder(const std::string& key) {
  return {Errc::invalid_argument, "the attached key " + key + " would count as a holder of " +
                                      name_above(key) + "; use a key with another prefix"};
}

template <class From, class To>
Handler<From> converting(Handler<To> done) {
  return [done = std::move(done)](Result<From> got) {
    if (!got) return done(got.error());
    done(To(*std::move(got)));
  };
}

// Appends the endpoints to an outage's message, since they may have come from the environment.
Error with_endpoints(Error error, const Client& client) {
  if (!machine::is_transient(error.code)) return error;
  error.message += " (endpoints: " + joined(client.endpoints(), ",") + ")";
  return error;
}

Error silence_of(const Client& client) {
  return with_endpoints({Errc::unavailable, "the cluster does not answer"}, client);
}

void send_loss(Output& output, RequestId id, const std::string& what, const std::string& why,
               const std::vector<pid_t>& terminated) {
  Json event{{"event", "lost"}, {"of", id}};
  const std::string names = terminated.empty() ? "" : "; terminating " + names_of(terminated);
  event["message"] = formatted("lost {}: {}{}", what, why, names);
  if (!terminated.empty()) event["terminating"] = true;
  output.send(event);
}

// Python also releases lost or dropped holds, so a run finishes only if `outcome` says so.
Result<void> end_run(Permit& permit, const std::string& outcome) {
  if (outcome == "paused") return permit.release_paused();
  if (outcome == "unused") return permit.release_unused();
  if (outcome == "finished") return permit.release();
  {
    // In an outage, both calls together wait no longer than a plain release.
    const session::ScopedCallLimit limit(BootClock::now() + std::chrono::seconds(2), {});
    static_cast<void>(permit.fail("its holder left it unfinished"));
  }
  return permit.release(std::chrono::seconds(3));
}

}  // namespace

SessionOptions session_options(const ServeOptions& options) {
  return {.ttl = options.ttl,
          .renew_interval = renew_interval_for(options.ttl),
          .open_timeout = options.client.request_timeout};
}

struct Holds::Wait {
  Call call;
  std::string what;
  Attempt attempt;
  std::optional<Duration> heartbeat;
  std::vector<std::string> run_keys;
  Instant began;
  runner::WaitMachine machine;  // retries through outages, as the command line tool does
  bool leaves_running;
};

Holds::Holds(Calls& calls)
    : calls_(calls),
      open_error_(silence_of(calls.client())),
      waits_(std::make_shared<machine::WaitList>(calls.executor())) {}

Result<void> Holds::lock(Call& call, Request& request) {
  call.name = request.needed_text("name");
  const MutexOptions options{.label = request.text("label").value_or("")};
  const bool shared = request.flag("shared");
  const auto attempt = [name = call.name, options, shared](Session& session, AsyncOptions wait,
                                                           Handler<Handle> done) {
    SharedMutex mutex(session, name, options);
    Handler<ReadWriteLock> locked = converting<ReadWriteLock>(std::move(done));
    if (shared) return mutex.async_acquire_shared(std::move(wait), std::move(locked));
    mutex.async_acquire(std::move(wait), std::move(locked));
  };
  if (Result<void> good = note_queue(call.name); !good) return good;
  return acquire(call, request, "the lock ", unless_nested({call.name}, shared, attempt));
}

Result<void> Holds::lock_all(Call& call, Request& request) {
  const std::vector<std::string> names = request.texts("names");
  const MultiMutexOptions options{request.text("label").value_or(""), request.flag("shared")};
  if (names.empty()) return Error{Errc::invalid_argument, "names must list at least one lock"};
  for (const std::string& name : names) {
    if (Result<void> good = calls_.options().check_name(name); !good) return good;
    if (Result<void> good = note_queue(name); !good) return good;
  }
  call.name = names.front();
  const auto attempt = [names, options](Session& session, AsyncOptions wait, Handler<Handle> done) {
    MultiMutex(session, names, options)
        .async_acquire(std::move(wait), converting<MultiLock>(std::move(done)));
  };
  return acquire(call, request, "the locks that include ",
                 unless_nested(names, options.shared, attempt));
}

Result<void> Holds::once(Call& call, Request& request) {
  call.name = request.needed_text("name");
  const Duration every = request.duration("every_ms").value_or(Duration(0));
  OnceOptions options{.every = std::chrono::floor<std::chrono::milliseconds>(every),
                      .standby = request.flag("standby"),
                      .label = request.text("label").value_or("")};
  if (const auto attempts = request.number("attempts"))
    options.attempts = static_cast<int>(std::min<std::int64_t>(*attempts, INT_MAX));
  const bool on_schedule = request.flag("on_schedule");
  if (!on_schedule) options.asked_at = std::chrono::system_clock::now();
  if (Result<void> good = Once::check(call.name, options); !good) return good;
  const auto attempt = [=, this](Session& session, const AsyncOptions& wait,
                                 const Handler<Handle>& done) {
    // `done` keeps the session alive.
    const Result<void> started = calls_.run_waiting([=, &session]() -> Executor::Task {
      auto run = std::make_shared<Result<HeldRun>>(
          begin_job(session, call.name, options, on_schedule, wait));
      return [run, done] { converting<HeldRun>(done)(std::move(*run)); };
    });
    if (!started) done(Error{Errc::unavailable, started.error().message});
  };
  return acquire(call, request, "the job ", attempt);
}

Result<void> Holds::campaign(Call& call, Request& request) {
  call.name = request.needed_text("name");
  const auto attempt = [name = call.name, value = request.needed_text("value")](
                           Session& session, AsyncOptions wait, Handler<Handle> done) {
    Election(session, name)
        .async_campaign(value, std::move(wait), converting<Leadership>(std::move(done)));
  };
  if (Result<void> good = note_queue(call.name); !good) return good;
  return acquire(call, request, "the leadership of ", unless_nested({call.name}, false, attempt));
}

Result<void> Holds::note_queue(const std::string& name) {
  if (Result<void> good = roots::check_unreserved(name); !good) return good;
  if (names_.size() > kNamesMax) names_.clear();
  std::string& key = names_[name];
  if (!key.empty() && session_ && session_->valid()) return false_holder(key);
  key.clear();
  return {};
}

Result<void> Holds::check_attachment(const std::string& key) const {
  const auto found = names_.find(name_above(key));
  if (found == names_.end() || found->first.empty() || !found->second.empty()) return {};
  return false_holder(key);
}

void Holds::note_write(const std::string& key, bool is_attached) {
  if (names_.size() > kNamesMax) names_.clear();
  const std::string name = name_above(key);
  if (is_attached && !name.empty()) {
    names_[name] = key;
  } else if (const auto found = names_.find(name); found != names_.end() && found->second == key) {
    names_.erase(found);
  }
}

Result<void> Holds::semaphore(Call& call, Request& request) {
  call.name = request.needed_text("name");
  SemaphoreOptions options{.label = request.text("label").value_or("")};
  if (const auto limit = request.number("limit")) options.limit = SemaphoreLimit{.total = {*limit}};
  if (const auto limit = request.number("initial_limit")) {
    options.initial_limit = SemaphoreLimit{.total = {*limit}};
  }
  options.transient = request.flag("transient");
  const std::int64_t weight = request.number("weight").value_or(1);
  const std::optional<std::string> run = request.text("run");
  if (run == "") return Error{Errc::invalid_argument, "the id of a run must not be empty"};
  const auto attempt = [this, name = call.name, options, weight, run](
                           Session& session, const AsyncOptions& wait, Handler<Handle> done) {
    Semaphore semaphore(session, name, options);
    const PermitOptions permit{
        .weight = weight, .id = run.value_or(""), .stop = wait.stop, .deadline = wait.deadline};
    Handler<Permit> admitted = converting<Permit>(std::move(done));
    if (wait.deadline.value_or(Instant::max()) > calls_.executor().now()) {
      return semaphore.async_acquire(permit, std::move(admitted));
    }
    calls_.run_blocking([semaphore, permit, admitted]() mutable -> Executor::Task {
      auto got = std::make_shared<Result<Permit>>(semaphore.try_acquire(permit));
      return [got, admitted] { admitted(std::move(*got)); };
    });
  };
  const std::int64_t own_weight = request.number("own_weight").value_or(0);
  const Attempt checked = unless_own_weight_blocks(call.name, own_weight, weight, attempt);
  if (!run) return acquire(call, request, "a permit of ", checked);
  const semaphore::Keys keys(call.name);
  return acquire(call, request, "a permit of ", checked, {keys.run(*run), keys.checkpoint(*run)});
}

Holds::Attempt Holds::after_check(std::function<Result<void>()> check, Attempt attempt) {
  return [this, check = std::move(check), attempt = std::move(attempt)](
             Session& session, const AsyncOptions& wait, const Handler<Handle>& done) {
    if (wait.deadline) return attempt(session, wait, done);
    // `done` keeps the session alive.
    calls_.run_blocking([=, &session]() -> Executor::Task {
      return [=, &session, good = check()] {
        good ? attempt(session, wait, done) : done(good.error());
      };
    });
  };
}

Holds::Attempt Holds::unless_nested(const std::vector<std::string>& names, bool shared,
                                    Attempt attempt) {
  if (!runner::has_outer_holds()) return attempt;
  const auto check = [this, names, shared]() -> Result<void> {
    for (const std::string& name : names) {
      const Result<QueueState> queue = Mutex::list(calls_.client(), name);
      if (!queue || (shared && std::ranges::all_of(queue->contenders, &Contender::shared)))
        continue;
      if (std::ranges::any_of(queue->contenders, runner::is_outer_hold, &Contender::key))
        return Error{Errc::invalid_argument,
                     "this program runs under a command that holds " + name};
    }
    return {};
  };
  return after_check(check, std::move(attempt));
}

// Fails if the caller's own permits leave too little of the stored limit for `weight`.
Holds::Attempt Holds::unless_own_weight_blocks(const std::string& name, std::int64_t own_weight,
                                               std::int64_t weight, Attempt attempt) {
  if (own_weight == 0 && !runner::has_outer_holds()) return attempt;
  const auto check = [=, this]() -> Result<void> {
    const Result<SemaphoreState> state = Semaphore::status(calls_.client(), name);
    if (!state) return {};
    std::int64_t own = own_weight;
    for (const PermitHolder& each : state->holders)
      own += runner::is_outer_hold(each.key) ? each.weight : 0;
    if (own == 0 || state->limit.total_weight() - own >= weight) return {};
    return Error{Errc::invalid_argument,
                 formatted("the caller would wait for its own permit, because the limit is {}",
                           state->limit.total_weight())};
  };
  return after_check(check, std::move(attempt));
}

Result<void> Holds::take(Call& call, Request& request) {
  call.name = request.needed_text("name");
  TaskWorkerOptions options{.initial_limit = request.number("initial_limit").value_or(0),
                            .label = request.text("label").value_or("")};
  options.retries = request.number("retries").value_or(options.retries);
  if (const auto pause_ms = request.number("retry_pause_ms"))
    options.retry_pause = std::chrono::milliseconds(*pause_ms);
  const auto attempt = [this, name = call.name, options, until_empty = request.flag("until_empty")](
                           Session& session, const AsyncOptions& wait, Handler<Handle> done) {
    workers_.take(session, name, options, {wait.stop, wait.deadline, until_empty},
                  converting<HeldTask>(std::move(done)));
  };
  return acquire(call, request, "a task of ", attempt);
}

Result<void> Holds::acquire(const Call& call, Request& request, const char* kind, Attempt attempt,
                            std::vector<std::string> run_keys) {
  const std::optional<Duration> timeout = request.duration("timeout_ms");
  const std::optional<Duration> heartbeat = request.duration("heartbeat_ms");
  const bool leaves_running = request.flag("leave_running");
  if (Result<void> good = request.check(); !good) return good;
  if (heartbeat == Duration(0)) return Error{Errc::invalid_argument, "heartbeat must be above 0"};
  if (Result<void> good = calls_.options().check_name(call.name); !good) return good;
  const std::string what = kind + call.name;
  const Instant now = calls_.executor().now();
  await_session(std::make_shared<Wait>(Wait{call,
                                            what,
                                            std::move(attempt),
                                            heartbeat,
                                            std::move(run_keys),
                                            now,
                                            {what, calls_.options().ttl, now, timeout},
                                            leaves_running}));
  return {};
}

void Holds::with_session(const std::stop_token& stop, std::optional<Instant> deadline,
                         const Handler<void>& done) {
  if (!session_ || !session_->valid()) open_session();
  const auto attempt = [this, done, openings = openings_] {
    const bool is_open = session_ && session_->valid();
    if (!is_open && openings_ == openings) return false;
    done(is_open ? Result<void>() : open_error_);
    return true;
  };
  const auto give_up = [this, done](const Error& error) {
    done(error.code == Errc::cancelled ? error : open_error_);
  };
  waits_->add({.stop = stop, .deadline = deadline, .attempt = attempt, .fail = give_up});
}

void Holds::await_session(const WaitPointer& wait) {
  with_session(wait->call.stop, wait->machine.open_by(), [this, wait](const Result<void>& opened) {
    if (opened) return queue(wait);
    const auto step = wait->machine.on_no_session(calls_.executor().now(), opened.error());
    calls_.output().warn(step.notice);
    go_on(wait, step.error, step.pause);
  });
}

void Holds::await_lease(const Call& call, const Handler<LeaseId>& done) {
  with_session(call.stop, std::nullopt, [this, done](const Result<void>& opened) {
    if (opened) return done(session_->lease());
    Error error = opened.error();
    // Report `unavailable` even if the grant's outcome is unknown, because no key was written.
    if (machine::is_transient(error.code)) error.code = Errc::unavailable;
    done(std::move(error));
  });
}

void Holds::open_session() {
  if (std::exchange(is_opening_, true)) return;
  // Report the old session's holds as lost now, or the new session's ticks would extend them.
  static_cast<void>(valid_until_ns());
  if (session_) former_lease_ = session_->lease();
  session_.reset();
  std::erase_if(names_, [](const auto& each) { return !each.second.empty(); });
  // Revoke the old lease, which may have survived an outage, or we would queue behind its keys.
  if (former_lease_ != 0)
    calls_.client().store().revoke(former_lease_, calls_.request_deadline(), [](const auto&) {});
  const auto opened = [this](Result<Session> session) {
    is_opening_ = false;
    ++openings_;
    const Client& client = calls_.client();
    open_error_ = session ? silence_of(client) : with_endpoints(session.error(), client);
    if (session) session_ = std::make_shared<Session>(*std::move(session));
    waits_->wake();
  };
  Session::async_open(calls_.client(), session_options(calls_.options()), {}, opened);
}

void Holds::queue(const WaitPointer& wait) {
  const auto step = wait->machine.on_session(calls_.executor().now());
  calls_.output().warn(step.notice);
  if (step.pause > Duration(0)) return go_on(wait, open_error_, step.pause);
  const auto ended = [this, wait, session = session_](Result<Handle> got) {
    if (wait->call.stop.stop_requested()) {
      const Error cancelled{Errc::cancelled, "the wait was cancelled"};
      if (got && std::holds_alternative<HeldTask>(*got)) {
        // Respond only after the task is requeued, so that the session is not closed before that.
        return std::get<HeldTask>(*got).async_release(
            [this, wait, cancelled](const Result<void>&) { fail(*wait, cancelled); });
      }
      if (got && !wait->run_keys.empty()) {
        // Release a run before responding, because the run would count as failed if its session
        // ended.
        const auto permit = std::make_shared<Permit>(std::get<Permit>(*std::move(got)));
        return calls_.run_blocking([this, wait, cancelled, permit] {
          static_cast<void>(permit->release_unused());
          return Executor::Task([this, wait, cancelled] { fail(*wait, cancelled); });
        });
      }
      // Any other handle that arrives after the cancellation is released by its destructor.
      return fail(*wait, cancelled);
    }
    if (got) {
      Hold hold{std::make_shared<Handle>(*std::move(got)), wait->what, wait->heartbeat,
                wait->run_keys};
      if (session == session_ && session->valid()) return keep(*wait, std::move(hold));
      got = Error{Errc::session_lost, "no answer from the cluster in time"};
    }
    if (got.error().code == Errc::invalid_argument) return fail(*wait, got.error());
    const auto next = wait->machine.on_no_turn(calls_.executor().now(), got.error());
    calls_.output().warn(next.notice);
    go_on(wait, next.error, next.pause);
  };
  wait->attempt(*session_, {.stop = wait->call.stop, .deadline = wait->machine.deadline()}, ended);
}

// Retries after `pause`. Fails with `error` if there is no pause, or if the deadline passes.
void Holds::go_on(const WaitPointer& wait, const Error& error, std::optional<Duration> pause) {
  if (!pause) return fail(*wait, error);
  const Instant end =
      std::min(calls_.executor().now() + *pause, wait->machine.deadline().value_or(Instant::max()));
  const auto paused = [this, wait, error](const Error& cause) {
    if (cause.code == Errc::cancelled) return fail(*wait, cause);
    if (wait->machine.is_over(calls_.executor().now())) return fail(*wait, error);
    calls_.executor().post([this, wait] { await_session(wait); });
  };
  // Post the call, because waits_ must not change while it is running one of its callbacks.
  calls_.executor().post([this, stop = wait->call.stop, end, paused] {
    waits_->add({.stop = stop, .deadline = end, .attempt = [] { return false; }, .fail = paused});
  });
}

void Holds::fail(const Wait& wait, Error error) {
  Instant end = calls_.executor().now();
  if (!wait.machine.tries_once()) end = std::min(end, wait.machine.deadline().value_or(end));
  error = session::error_of_wait(std::move(error), end - wait.began);
  if (error.code == Errc::would_block) error.code = Errc::timed_out;
  error.message = formatted("cannot get {}: {}", wait.what, error.message);
  calls_.answer(wait.call, std::move(error));
}

void Holds::keep(const Wait& wait, Hold hold) {
  const RequestId id = wait.call.id;
  Json answer = std::visit(Overloaded{[](const Permit& permit) {
                                        return Json{{"slot", permit.slot()}};
                                      },
                                      [](const HeldTask& task) { return task.description(); },
                                      [](const auto& turn) {
                                        return Json{{"fence", turn.fence().revision}};
                                      }},
                           *hold.handle);
  if (const auto* held = std::get_if<HeldRun>(hold.handle.get()))
    answer.update(
        {{"attempt", held->run.record().attempt}, {"tick_ms", held->run.record().tick_ms}});
  if (!hold.run_keys.empty()) answer["taken_up"] = std::get<Permit>(*hold.handle).taken_up();
  answer["valid_until_ns"] = session_->valid_until().time_since_epoch().count();
  if (guarded_ != 0 && !wait.leaves_running) {
    hold.mark = mark_subprocesses(guarded_);
    if (hold.mark == 0 && !std::exchange(has_warned_of_mark_, true)) {
      calls_.output().warn(
          "subprocesses will outlive this program if it is killed, because its "
          "resource limits cannot be set; allow it unlimited file locks");
    }
  }
  Hold& kept = held_.emplace(id, std::move(hold)).first->second;
  calls_.answer(wait.call, std::move(answer));
  expect_heartbeat(kept);
  const auto on_lost = [this, id](const Result<void>& lost) {
    // The program may have reused the id for another hold, so check that this hold is invalid.
    const auto found = held_.find(id);
    if (!lost || found == held_.end()) return;
    if (!std::visit([](const auto& each) { return each.valid(); }, *found->second.handle)) lose(id);
  };
  std::visit([&](const auto& handle) { handle.async_lost({}, on_lost); }, *kept.handle);
}

void Holds::expect_heartbeat(Hold& hold) {
  if (!hold.heartbeat) return;
  // The recipe releases an overdue hold at once, so add time to terminate the subprocesses first.
  const Duration grace = hold.thread ? margins_for(calls_.options().ttl).terminate : Duration(0);
  hold.heartbeat_due = calls_.executor().now() + *hold.heartbeat;
  std::visit([within = *hold.heartbeat + grace](const auto& each) { each.heartbeat(within); },
             *hold.handle);
}

Result<void> Holds::heartbeat(Call& call, Request& request) {
  const RequestId id = request.needed_number("of");
  if (Result<void> good = request.check(); !good) return good;
  const auto found = held_.find(id);
  if (found == held_.end()) return Error{Errc::not_held, "that request holds nothing"};
  expect_heartbeat(found->second);
  calls_.answer(call, Json::object());
  return {};
}

Result<void> Holds::downgrade(const Call& call, Request& request) {
  const RequestId id = request.needed_number("while");
  if (Result<void> good = request.check(); !good) return good;
  if (!has(id)) return Error{Errc::not_held, "the hold has ended"};
  if (!std::holds_alternative<ReadWriteLock>(*held_.at(id).handle))
    return Error{Errc::invalid_argument, "only a lock can be downgraded"};
  use_hold<ReadWriteLock>(call, held_.at(id),
                          [](ReadWriteLock& lock) { return empty_response(lock.downgrade()); });
  return {};
}

Result<void> Holds::guard_subprocesses(const Call& call, Request& request) {
  const bool is_off = request.flag("off");
  if (Result<void> good = request.check(); !good) return good;
  guarded_ = is_off ? 0 : ::getppid();
  // Replace any mark inherited from another connection, so that it does not kill this process.
  mark_subprocesses(::getpid());
  calls_.answer(call, Json::object());
  return {};
}

Result<void> Holds::guard_thread(const Call& call, Request& request) {
  const RequestId id = request.needed_number("of");
  GuardedThread thread{request.needed_number("thread"), request.numbers("spare"),
                       request.numbers("forked")};
  if (Result<void> good = request.check(); !good) return good;
  if (!has(id)) return Error{Errc::not_held, "that request holds nothing"};
  Hold& hold = held_.at(id);
  if (!std::exchange(hold.thread, std::move(thread))) expect_heartbeat(hold);
  calls_.answer(call, Json::object());
  watch(id);
  return {};
}

void Holds::watch_at(Instant when) {
  if (when >= watch_at_) return;
  calls_.executor().cancel(watch_timer_);
  watch_at_ = when;
  watch_timer_ = calls_.executor().run_at(when, [this] {
    watch_at_ = Instant::max();
    watch_subprocesses();
  });
}

void Holds::watch_subprocesses() {
  for (const RequestId id : held_ | std::views::keys | std::ranges::to<std::vector>()) {
    if (has(id) && held_.at(id).thread) watch(id);
  }
  std::erase_if(endings_, [this](Termination& ending) {
    const bool has_ended = ending.advance(calls_.executor().now());
    if (has_ended) ending.then();
    return has_ended;
  });
  if (!endings_.empty()) watch_at(calls_.executor().now() + kSubprocessCheck);
}

// Terminates a hold's subprocesses on the same schedule as a command's (guardian/deadline.h). A
// hold without subprocesses lasts until it expires. Otherwise it is reported lost before the first
// signal, even if the cluster recovers, so the program cannot mistake killed work for finished.
void Holds::watch(RequestId id) {
  Hold& hold = held_.at(id);
  const Instant now = calls_.executor().now();
  const Instant end = std::visit([](const auto& each) { return each.valid_until(); }, *hold.handle);
  if (end <= now) return lose(id);
  const KillMargins margins = margins_for(calls_.options().ttl);
  hold.is_running_short = now >= end - margins.terminate;
  if (!hold.is_running_short) return watch_at(end - margins.terminate);
  const bool is_overdue = now >= hold.heartbeat_due;
  std::vector<pid_t> processes = subprocesses_of(hold.thread.value());
  if (processes.empty() && !is_overdue) return watch_at(now + kSubprocessCheck);

  std::string why = refusal() ? refusal()->message : "the session was not renewed in time";
  if (is_overdue) why = "no heartbeat came in time";
  send_loss(calls_.output(), id, hold.what, why, processes);
  // A missed heartbeat leaves a run unfinished and counts as a task's attempt. An outage does not.
  const bool expires = is_overdue || task(id) == nullptr;
  const auto release = [expires, handle = hold.handle] {
    if (expires) std::visit([](const auto& each) { each.heartbeat(Duration(0)); }, *handle);
    std::visit([&](auto& each) { each.async_release([handle](const Result<void>&) {}); }, *handle);
  };
  held_.erase(id);
  endings_.push_back(
      {.left = std::move(processes), .kill_at = end - margins.kill, .then = release});
  watch_at(now);
}

void Holds::lose(RequestId id) {
  const Hold& hold = held_.at(id);
  // Skip an expired hold. The program knows of the expiry, and may be running cleanup commands.
  std::vector<pid_t> processes;
  if (hold.thread && !hold.is_running_short) processes = subprocesses_of(*hold.thread);
  if (!processes.empty()) {
    endings_.push_back({.left = processes});
    watch_at(calls_.executor().now());
  }
  const auto loss = std::visit([](const auto& each) { return each.why_lost(); }, *hold.handle);
  const std::string why = loss ? loss->message : "the session has ended";
  send_loss(calls_.output(), id, hold.what, why, processes);
  if (task(id) != nullptr) return give_back(id, [](const Result<void>&) {});
  // The program may still be working, so keep a broken hold's key until its lease has expired.
  std::visit([](const auto& each) { each.heartbeat(Duration::max()); }, *hold.handle);
  const auto drop = [handle = held_.extract(id).mapped().handle](const Error&) {};
  calls_.executor().post([this, drop, end = calls_.executor().now() + 2 * calls_.options().ttl] {
    waits_->add({.deadline = end, .attempt = [] { return false; }, .fail = drop});
  });
}

void Holds::give_back(RequestId id, Handler<void> done) {
  // Keep the handle alive until the release completes, so that its destructor does nothing.
  const auto handle = held_.extract(id).mapped().handle;
  const auto released = [handle, done = std::move(done)](Result<void> end) {
    done(std::move(end));
  };
  std::visit([&](auto& each) { each.async_release(released); }, *handle);
}

template <class Kind>
void Holds::use_hold(const Call& call, Hold& hold, std::function<Result<Json>(Kind&)> work) {
  const auto used = std::make_shared<std::promise<void>>();
  const std::shared_future<void> earlier = std::exchange(hold.last_use, used->get_future().share());
  calls_.run_blocking([this, call, handle = hold.handle, work = std::move(work), earlier, used] {
    if (earlier.valid()) earlier.wait();
    Result<Json> result = work(std::get<Kind>(*handle));
    used->set_value();
    return Executor::Task(
        [this, call, result = std::move(result)] { calls_.answer(call, result); });
  });
}

template <class End>
bool Holds::end_if_run(const Call& call, RequestId id, const End& end) {
  const bool is_job = std::holds_alternative<HeldRun>(*held_.at(id).handle);
  if (!is_job && held_.at(id).run_keys.empty()) return false;
  Hold hold = std::move(held_.extract(id).mapped());
  is_job ? use_hold<HeldRun>(call, hold, end) : use_hold<Permit>(call, hold, end);
  return true;
}

Result<void> Holds::access_checkpoint(const Call& call, Request& request) {
  const RequestId id = request.needed_number("while");
  std::optional<std::string> bytes;
  if (call.op == "put_checkpoint") bytes = request.needed_bytes("value");
  if (Result<void> good = request.check(); !good) return good;
  if (!has(id)) return Error{Errc::not_held, "the hold has ended; nothing was written"};
  if (task(id) != nullptr) {
    if (!bytes)
      return Error{Errc::invalid_argument, "a task's checkpoint is in the answer to take"};
    task(id)->async_save_checkpoint(*std::move(bytes), {}, [this, call](const Result<void>& saved) {
      calls_.answer(call, empty_response(saved));
    });
    return {};
  }
  if (held_.at(id).run_keys.empty()) {
    return Error{Errc::invalid_argument, "only a permit with the id of a run has a checkpoint"};
  }
  use_hold<Permit>(call, held_.at(id), [bytes = std::move(bytes)](Permit& permit) -> Result<Json> {
    if (bytes) return empty_response(permit.save_checkpoint(*bytes));
    const Result<std::optional<std::string>> read = permit.checkpoint();
    if (!read) return read.error();
    return Json{{"value", *read ? Json(base64(**read)) : Json()}};
  });
  return {};
}

void Holds::release(const Call& call, RequestId id, const std::string& outcome,
                    std::string reason) {
  if (HeldTask* const held = task(id);
      held != nullptr && (outcome == "finished" || outcome == "failed")) {
    const auto ended = [this, call, handle = held_.extract(id).mapped().handle](const auto& end) {
      calls_.answer(call, end ? Result<Json>(Json::object()) : end.error());
    };
    return outcome == "failed" ? held->async_fail(std::move(reason), {}, ended)
                               : held->commit({}, ended);
  }
  const auto end_it = [outcome](auto& held) { return empty_response(end_run(held, outcome)); };
  if (end_if_run(call, id, end_it)) return;
  give_back(id, [this, call](const Result<void>& end) {
    // Report success if an outage ends the session now, because the work was done under the hold.
    const bool was_held = end || end.error().reason == ErrorReason::renewal_overdue;
    calls_.answer(call, empty_response(was_held ? Result<void>() : end));
  });
}

Result<void> Holds::commit_and_release(const Call& call, Request& request) {
  const RequestId id = request.needed_number("of");
  const auto puts = request.named_texts("put");
  const auto deletes = request.texts("delete");
  if (Result<void> good = request.check(); !good) return good;
  Result<GuardedTxn> last = txn(id);
  if (!last) return last.error();
  std::vector<std::string> keys;
  Txn writes;
  for (const auto& [key, text] : puts) {
    keys.push_back(key);
    std::optional<std::string> value = from_base64(text);
    if (!value) return Error{Errc::invalid_argument, "the values of put must be in base64"};
    writes.success.emplace_back(Put{.key = key, .value = *std::move(value)});
  }
  for (const std::string& key : deletes) writes.success.emplace_back(Delete{.key = key});
  for (const Op& write : writes.success) last->then(write);
  keys.append_range(deletes);
  // Delete the run in the same transaction, so that nobody repeats it if the release fails.
  for (const std::string& key : held_.at(id).run_keys) last->then(Delete{.key = key});
  const auto commit_and_end = [this, keys, last = *last](auto& held) {
    const Result<TxnResult> done =
        held.valid() ? last.commit()
                     : Error{Errc::not_held, "the hold is lost; nothing was written"};
    static_cast<void>(end_run(held, done ? "finished" : ""));
    return done ? Result<Json>(calls_.changes_of(keys, *done)) : done.error();
  };
  if (end_if_run(call, id, commit_and_end)) return {};
  const auto handle = held_.extract(id).mapped().handle;
  const auto answer = [this, call, handle, keys](const Result<TxnResult>& done) {
    calls_.answer(call, done ? Result<Json>(calls_.changes_of(keys, *done)) : done.error());
  };
  const AsyncOptions limit{.deadline = calls_.request_deadline()};
  if (HeldTask* held = std::get_if<HeldTask>(handle.get())) {
    held->commit(std::move(writes), answer);
  } else if (Permit* permit = std::get_if<Permit>(handle.get())) {
    last->async_commit(limit, [permit, answer](const Result<TxnResult>& done) {
      permit->async_release([answer, done](const Result<void>&) { answer(done); });
    });
  } else {
    last->async_commit_and_release(limit, answer);
  }
  return {};
}

std::optional<Error> Holds::refusal() const {
  return session_ ? session_->core()->refusal() : std::nullopt;
}

Result<GuardedTxn> Holds::txn(RequestId id) const {
  const auto found = held_.find(id);
  if (found == held_.end()) return Error{Errc::not_held, "the hold has ended; nothing was written"};
  const Hold& hold = found->second;
  if (hold.run_keys.empty() && hold.last_use.valid() &&
      hold.last_use.wait_for(Duration(0)) != std::future_status::ready)
    return Error{Errc::refused, "the lock is being downgraded; nothing was written"};
  return std::visit([](const auto& handle) { return handle.txn(); }, *hold.handle);
}

std::int64_t Holds::valid_until_ns() {
  // Read the deadline first, so that it applies to every hold that the loop below finds valid.
  const Instant until = session_ ? session_->valid_until() : Instant();
  std::vector<RequestId> lost;
  for (const auto& [id, hold] : held_) {
    if (!std::visit([](const auto& each) { return each.valid(); }, *hold.handle))
      lost.push_back(id);
  }
  for (const RequestId id : lost) lose(id);
  // Keep idle workers during an outage, as they must correct their tasks' attempt counts later.
  if (session_ && session_->valid())
    workers_.close_idle(calls_.executor().now(), calls_.options().ttl);
  return std::max(until, Instant()).time_since_epoch().count();
}

void Holds::close(std::function<void()> done) {
  waits_->close();
  calls_.executor().cancel(watch_timer_);
  watch_at_ = Instant::min();  // No timer is set again.
  auto marks = held_ | std::views::values | std::views::transform(&Hold::mark) |
               std::views::filter([](std::uint64_t mark) { return mark != 0; });
  if (guarded_ != 0 && !marks.empty())
    end_subprocesses(guarded_, std::ranges::min(marks), calls_.options().ttl);
  const Instant give_up_at = BootClock::now() + calls_.options().ttl;
  for (Termination& ending : std::exchange(endings_, {})) {
    while (!ending.advance(BootClock::now()) && BootClock::now() < give_up_at)
      std::this_thread::sleep_for(kSubprocessCheck);
    ending.then();
  }
  // The parent died while running these tasks. Drop the tasks before closing the session, or their
  // attempts would be treated as lost in an outage, and would not count.
  std::erase_if(held_, [this](const auto& each) { return task(each.first) != nullptr; });
  if (!session_) return done();
  // Close the session first: revoking its lease removes all keys at once, not one by one.
  session_->async_close([done = std::move(done)](const Result<void>&) { done(); });
  held_.clear();
}

}  // namespace conclave::pipe_bridge
