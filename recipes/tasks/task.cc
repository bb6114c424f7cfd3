#include "conclave/tasks/task.h"

#include <utility>

#include "conclave/base/check.h"
#include "conclave/base/text/numbers.h"
#include "conclave/base/text/split.h"
#include "conclave/session/await.h"
#include "conclave/session/key_part.h"
#include "conclave/session/store_calls.h"
#include "conclave/tasks/attempt.h"

namespace conclave {
namespace {

using tasks::Attempt;
using tasks::End;

constexpr Duration kDropTimeout = std::chrono::seconds(1);
constexpr std::string_view kTokenTag = "task";

const Attempt& checked(const std::shared_ptr<Attempt>& attempt) {
  CONCLAVE_CHECK(attempt, "a Task that was moved from cannot be used");
  return *attempt;
}

Executor& executor_of(const std::shared_ptr<Attempt>& attempt) {
  return checked(attempt).claim()->executor();
}

template <class T, class Call>
Result<T> call_and_wait(Executor& executor, Timeout timeout, Call call) {
  const Instant deadline = timeout.deadline_from(executor.now());
  return session::await<Result<T>>(executor,
                                   [call = std::move(call), deadline](Handler<T> done) mutable {
                                     call({.deadline = deadline}, std::move(done));
                                   },
                                   {.deadline = deadline, .is_write = true});
}

template <class T, class Call>
void call_later(Executor& executor, AsyncOptions options, Handler<T> done, Call call) {
  if (!executor.runs_here()) return done(forked_child_error());
  if (!options.deadline) options.deadline = executor.now() + Task::kTimeout;
  executor.post([&executor, options = std::move(options), done = std::move(done),
                 call = std::move(call)]() mutable {
    machine::mark_own_thread(executor);
    call(options, std::move(done));
  });
}

auto saving(std::shared_ptr<Attempt> attempt, std::string bytes) {
  return [attempt = std::move(attempt), bytes = std::move(bytes)](const AsyncOptions& options,
                                                                  Handler<void> done) mutable {
    attempt->save_checkpoint(std::move(bytes), options, std::move(done));
  };
}

auto finishing(std::shared_ptr<Attempt> attempt, Txn writes) {
  return [attempt = std::move(attempt), writes = std::move(writes)](
             const AsyncOptions& options, Handler<TxnResult> done) mutable {
    attempt->end({.writes = std::move(writes)}, options, std::move(done));
  };
}

auto ending(std::shared_ptr<Attempt> attempt, End::Kind kind, std::string reason = {},
            std::string output = {}) {
  End end{.kind = kind, .reason = std::move(reason), .output = std::move(output)};
  return [attempt = std::move(attempt), end = std::move(end)](const AsyncOptions& options,
                                                              Handler<void> done) {
    attempt->end(end, options, [done = std::move(done)](const Result<TxnResult>& ended) {
      done(ended ? Result<void>() : ended.error());
    });
  };
}

void drop(const std::shared_ptr<Attempt>& attempt) {
  if (!attempt || attempt->state().has_ended) return;
  Executor& executor = executor_of(attempt);
  if (!executor.runs_here()) return;
  const auto dropped = std::make_shared<Reply<Result<void>>>();
  executor.post([attempt, dropped, deadline = executor.now() + kDropTimeout] {
    attempt->drop(deadline, [dropped] { dropped->set({}); });
  });
  if (machine::is_own_thread(executor)) return;
  const DestructorWait wait(executor, kDropTimeout);
  static_cast<void>(
      dropped->wait(executor, {.deadline = executor.now() + wait.timeout(), .slack = {}}));
}

struct Token {
  Guard claim;
  std::string checkpoint_key;
};

Result<Token> parse_token(std::string_view text) {
  const std::string_view tag = take_until(text, '/');
  const Fence fence{leading_integer<std::int64_t>(take_until(text, '/'))};
  const std::string slot(take_until(text, '/'));
  const tasks::Keys keys(session::decode_part(take_until(text, '/')));
  if (tag != kTokenTag || fence.revision <= 0 || slot.empty() || text.empty()) {
    return Error{Errc::invalid_argument, "that is not the token of a task"};
  }
  return Token{{keys.claim(slot), fence}, keys.checkpoint(session::decode_part(text))};
}

}  // namespace

Task::Task(std::shared_ptr<Attempt> attempt)
    : Holding(attempt->claim()), attempt_(std::move(attempt)) {}

// drop() releases the claim, so let_go() keeps the base class from releasing it again.
Task& Task::operator=(Task&& other) noexcept {
  if (this == &other) return *this;
  drop(std::exchange(attempt_, std::move(other.attempt_)));
  let_go();
  Holding::operator=(std::move(other));
  return *this;
}

Task::~Task() {
  drop(attempt_);
  let_go();
}

const std::string& Task::id() const {
  return checked(attempt_).state().record.id;
}
const std::string& Task::payload() const {
  return checked(attempt_).state().payload;
}
std::int64_t Task::attempt() const {
  return checked(attempt_).state().record.attempts;
}
bool Task::is_last_attempt() const {
  return attempt() > attempt_->state().record.retries;
}
const std::string& Task::last_failure() const {
  return checked(attempt_).state().record.reason;
}
const std::optional<std::string>& Task::checkpoint() const {
  return checked(attempt_).state().checkpoint;
}

Fence Task::fence() const {
  return checked(attempt_).state().fence;
}
bool Task::valid() const {
  return attempt_ && attempt_->valid();
}
Instant Task::valid_until() const {
  return checked(attempt_).state().is_ending ? Instant::min() : attempt_->claim()->valid_until();
}

Result<void> Task::save_checkpoint(std::string bytes, Timeout timeout) const {
  return call_and_wait<void>(executor_of(attempt_), timeout, saving(attempt_, std::move(bytes)));
}

std::string Task::token() const {
  const tasks::AttemptState& state = checked(attempt_).state();
  return std::string(kTokenTag) + "/" + std::to_string(state.fence.revision) + "/" + state.slot +
         "/" + session::encode_part(state.keys.name()) + "/" + session::encode_part(id());
}

Result<std::optional<std::string>> Task::read_checkpoint(Store& store, std::string_view token,
                                                         Timeout timeout) {
  const Result<Token> parsed = parse_token(token);
  if (!parsed) return parsed.error();
  const Result<TxnResult> response = session::commit(
      store, {.compares = {parsed->claim.compare()}, .success = {Get{parsed->checkpoint_key}}},
      timeout.length());
  if (!response) return response.error();
  if (!response->succeeded) return Error{Errc::not_held, "the task is not held any more"};
  const KeyValue& checkpoint = key_at(*response, 0);
  return checkpoint.version != 0 ? std::optional(checkpoint.value) : std::nullopt;
}

Result<void> Task::save_checkpoint(Store& store, std::string_view token, std::string bytes,
                                   Timeout timeout) {
  const Result<Token> parsed = parse_token(token);
  if (!parsed) return parsed.error();
  return call_and_wait<void>(
      store.executor(), timeout,
      [&store, token = *parsed, bytes = std::move(bytes)](const AsyncOptions& options,
                                                          Handler<void> done) mutable {
        tasks::save_checkpoint(store, token.claim, token.checkpoint_key, std::move(bytes),
                               std::make_shared<session::WriteOrder>(token.claim.fence().revision),
                               options, std::move(done));
      });
}

Result<TxnResult> Task::finish(Txn writes, Timeout timeout) {
  return call_and_wait<TxnResult>(executor_of(attempt_), timeout,
                                  finishing(attempt_, std::move(writes)));
}
Result<void> Task::fail(std::string reason, Timeout timeout) {
  return fail_with_output(std::move(reason), {}, timeout);
}
Result<void> Task::fail_with_output(std::string reason, std::string output, Timeout timeout) {
  return call_and_wait<void>(
      executor_of(attempt_), timeout,
      ending(attempt_, End::Kind::fail, std::move(reason), std::move(output)));
}
Result<void> Task::put_back(Timeout timeout) {
  return call_and_wait<void>(executor_of(attempt_), timeout, ending(attempt_, End::Kind::put_back));
}

void Task::async_save_checkpoint(std::string bytes, AsyncOptions options,
                                 Handler<void> done) const {
  call_later(executor_of(attempt_), std::move(options), std::move(done),
             saving(attempt_, std::move(bytes)));
}
void Task::async_finish(Txn writes, AsyncOptions options, Handler<TxnResult> done) {
  call_later(executor_of(attempt_), std::move(options), std::move(done),
             finishing(attempt_, std::move(writes)));
}
void Task::async_fail(std::string reason, AsyncOptions options, Handler<void> done) {
  call_later(executor_of(attempt_), std::move(options), std::move(done),
             ending(attempt_, End::Kind::fail, std::move(reason)));
}
void Task::async_put_back(AsyncOptions options, Handler<void> done) {
  call_later(executor_of(attempt_), std::move(options), std::move(done),
             ending(attempt_, End::Kind::put_back));
}

}  // namespace conclave
