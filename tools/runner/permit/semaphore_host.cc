#include "conclave/runner/permit/semaphore_host.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/key_namespace.h"
#include "conclave/runner/supervisor/queue_text.h"
#include "conclave/semaphore/permit_keeper.h"

namespace conclave::runner {
namespace {

using WaitStep = SemaphoreHostMachine::Step;
using EndStep = SemaphoreHostMachine::EndStep;

struct Field {
  const char* flag;
  const char* name;
  std::string (*text)(const SemaphoreLimit&);
};

constexpr Field kFields[] = {
    {"limit", "limit", [](const SemaphoreLimit& limit) { return limit.total.text(); }},
    {"zone-limit", "zone limit",
     [](const SemaphoreLimit& limit) { return limit.zone ? limit.zone->text() : "none"; }},
    {"fleet", "fleet", [](const SemaphoreLimit& limit) { return std::to_string(limit.fleet); }},
    {"failure-budget", "failure budget",
     [](const SemaphoreLimit& limit) { return std::to_string(limit.failure_budget); }},
};

}  // namespace

Result<SemaphoreLimit> LimitFields::applied_to(SemaphoreLimit limit) const {
  limit.total = total.value_or(limit.total);
  limit.zone = zone.value_or(limit.zone);
  limit.fleet = fleet.value_or(limit.fleet);
  limit.failure_budget = failure_budget.value_or(limit.failure_budget);
  SemaphoreLimit probe = limit;
  if (!fleet && probe.fleet == 0) probe.fleet = 1;
  if (Result<void> good = probe.check(); !good) return good.error();
  return limit;
}

Result<void> LimitFields::check_agreement(const std::string& name,
                                          const SemaphoreLimit& stored) const {
  const Result<SemaphoreLimit> named = applied_to(stored);
  if (!named) return named.error();
  const auto* const field = std::ranges::find_if(
      kFields, [&](const Field& each) { return each.text(stored) != each.text(*named); });
  if (field == std::end(kFields)) return {};
  const std::string here = field->text(*named);
  const std::string total = named->total.text();
  std::vector<AdvisedFlag> change{{"--set-limit", total}};
  if (named->fleet == 0 && total.ends_with('%')) change.push_back({"--fleet", "N"});
  if (field != kFields) change.push_back({"--" + std::string(field->flag), here});
  return Error{Errc::refused,
               formatted("{} of {} is {}, not {}: leave --{} out, or change it for all with: {}",
                         field->name, printable(name), field->text(stored), here, field->flag,
                         advised_command("semaphore", {printable(name)}, change))};
}

SemaphoreHostMachine::SemaphoreHostMachine(Host host, PermitLock& token_lock,
                                           SemaphoreHostOptions options, std::string host_name,
                                           std::string command, std::uint64_t seed)
    : host_(std::move(host)),
      token_lock_(token_lock),
      options_(std::move(options)),
      host_name_(std::move(host_name)),
      command_(std::move(command)),
      random_(seed) {}

WaitStep SemaphoreHostMachine::start(bool after_outage, Instant opened_at) {
  has_id_lock_ = false;
  request_at_ = after_outage ? opened_at + semaphore::kReinstatementGrace : Instant{};
  return begin();
}

WaitStep SemaphoreHostMachine::begin() {
  new_token_ = session::hex16(random_.next());
  unlock_token();
  return options_.permit.durable || !options_.limit.empty() ? Step::read : Step::request;
}

WaitStep SemaphoreHostMachine::on_read(const Result<GetResult>& response, bool has_session) {
  const Result<semaphore::Picture> picture =
      response ? semaphore::picture_of(semaphore::Keys(options_.name), response->kvs)
               : response.error();
  const std::optional<Error> refusal = std::exchange(limit_refusal_, std::nullopt);
  const bool is_stored = picture && picture->limit && picture->limit->mod_revision != 0;
  if (refusal && !is_stored) return fail(*refusal);
  if (picture) return decide(*picture);
  // Retry while the store is unreachable, like every other step of the wait.
  const Error& error = picture.error();
  if (error.code != Errc::unavailable && error.code != Errc::timed_out) return fail(error);
  if (!has_session) return fail({Errc::session_lost, error.message, error.reason});
  return pause(std::chrono::milliseconds(100),
               Error{Errc::unavailable, error.message, error.reason});
}

// Runs on a new read after each lock and each pause, because the previous read may be stale.
WaitStep SemaphoreHostMachine::decide(const semaphore::Picture& picture) {
  const semaphore::Holder* earlier = semaphore::holder_of_id(picture.holders, id());
  if (!picture.limit || (earlier != nullptr && !earlier->durable)) earlier = nullptr;
  if (options_.permit.durable) {
    // Refuse a permit pinned to another host now, instead of waiting for the lock on its id.
    if (const Result<void> chosen = choose_run(earlier); !chosen) return fail(chosen.error());
    if (!has_id_lock_) return Step::lock_id;
  }
  if (options_.pinned) {
    if (run_.holder.pin.token != locked_token_) return lock_token();
    if (!run_.holder.key.empty()) return Step::confirm;
    const Duration rest = request_at_ - host_.executor.now();
    if (rest > Duration(0)) return pause(rest);
    options_.permit.pin = run_.holder.pin;
  }
  if (options_.resume_only && earlier == nullptr) {
    obstacle_ = Obstacle::nothing_to_resume;
    return fail({Errc::would_block, "nothing to resume"});
  }
  const Result<void> agreed = agree_on_limit(picture, earlier != nullptr);
  return agreed ? Step::request : fail(agreed.error());
}

// Chooses the locally saved run, or else the run that the store has pinned to this host, or else a
// new run. Errors: refused if the permit is pinned to another host; disk errors.
Result<void> SemaphoreHostMachine::choose_run(const semaphore::Holder* earlier) {
  const PermitOptions& permit = options_.permit;
  const PermitPin stored = earlier != nullptr ? earlier->pin : PermitPin{};
  run_ = {.name = options_.name,
          .holder = {.id = id(),
                     .info = {.label = options_.label, .host = {}},
                     .pin = {.machine = permit.pin.machine, .token = stored.token}},
          .endpoints = options_.endpoints};
  if (options_.pinned) {
    const Result<std::optional<PinnedRun>> found = run_.find_on(host_.disk);
    if (!found) return found.error();
    if (const std::optional<PinnedRun>& saved = *found) {
      run_ = *saved;
      run_.endpoints = options_.endpoints;
      return {};
    }
    if (stored.machine != permit.pin.machine) run_.holder.pin.token = new_token_;
  }
  if (earlier == nullptr) return {};
  const Result<void> ours = semaphore::check_pin(
      {.name = options_.name, .id = id(), .pin = permit.pin, .take_over = permit.take_over}, stored,
      earlier->info);
  if (ours) return {};
  return Error{Errc::refused, printable(ours.error().message) +
                                  ": go on there, as the same user and with the same --pinned and "
                                  "--state-dir; or, if it runs there no more, add --take-over"};
}

Result<void> SemaphoreHostMachine::agree_on_limit(const semaphore::Picture& picture,
                                                  bool has_permit) {
  const LimitFields& named = options_.limit;
  first_limit_.reset();
  if (named.empty()) return {};
  // A transient semaphore's limit has no key, and may vanish before our request, so ignore it.
  if (picture.limit && picture.limit->mod_revision != 0) {
    has_agreed_ |= options_.limit_is_initial;
    // Compare the limits only once, even if the wait restarts, because an operator may change the
    // limit while this process waits. If this id still holds its permit, the limit in the flags is
    // irrelevant.
    if (has_agreed_ || has_permit) return {};
    Result<void> agreed = named.check_agreement(options_.name, picture.limit->limit);
    has_agreed_ = agreed.has_value();
    return agreed;
  }
  // A store that has lost the semaphore has lost its durable holders and its failures, too.
  const bool unsafe = has_agreed_ && (options_.permit.durable || named.failure_budget);
  if (unsafe || !named.total) return no_limit();
  const Result<SemaphoreLimit> limit = named.applied_to({});
  if (!limit) return limit.error();
  first_limit_ = *limit;
  return {};
}

Error SemaphoreHostMachine::no_limit() const {
  const std::string name = name_text(options_.name);
  if (has_agreed_) {
    return {Errc::not_found, formatted("the store has lost the semaphore {}, with its holders and "
                                       "failures: see who is still at work, then start again",
                                       name)};
  }
  return {Errc::not_found,
          "there is no semaphore " + name + " yet: give it a limit with --initial-limit N"};
}

// `cause` is the error to return if the whole wait ends during this pause.
WaitStep SemaphoreHostMachine::pause(Duration length, std::optional<Error> cause) {
  pause_length_ = length;
  error_ = std::move(cause);
  return Step::pause;
}

WaitStep SemaphoreHostMachine::on_paused(const Result<void>& paused) {
  return paused ? Step::read : fail(error_.value_or(paused.error()));
}

WaitStep SemaphoreHostMachine::on_id_locked(const Result<void>& locked) {
  has_id_lock_ = locked.has_value();
  obstacle_ = locked ? Obstacle::semaphore : Obstacle::id_lock;
  return locked ? Step::read : fail(locked.error());
}

// Hold the token's lock only while holding the id's lock. Otherwise two local processes could
// deadlock, each with one lock and waiting for the other.
void SemaphoreHostMachine::unlock_token() {
  if (!locked_token_.empty()) token_lock_.unlock();
  locked_token_.clear();
}

WaitStep SemaphoreHostMachine::lock_token() {
  const Result<bool> is_ours = token_lock_.try_lock(run_.holder.pin.token);
  if (!is_ours) return fail(is_ours.error());
  locked_token_ = *is_ours ? run_.holder.pin.token : "";
  obstacle_ = *is_ours ? Obstacle::semaphore : Obstacle::own_process;
  return *is_ours ? Step::read : pause(std::chrono::seconds(1));
}

WaitStep SemaphoreHostMachine::on_permit(const Result<std::optional<HolderInfo>>& granted) {
  if (!granted) {
    const Error& error = granted.error();
    if (error.code == Errc::not_found) return fail(no_limit());
    if (error.code != Errc::invalid_argument || !first_limit_) return fail(error);
    // Another process may have created the semaphore meanwhile, perhaps with another limit.
    limit_refusal_ = error;
    return Step::read;
  }
  if (const std::optional<HolderInfo>& from = *granted) {
    const auto& say = from->host == host_name_ ? host_.tell : host_.warn;
    say(formatted("taking over the permit of {} from {}", own_name(), process_text(*from)));
  }
  return options_.pinned ? Step::confirm : Step::held;
}

WaitStep SemaphoreHostMachine::on_confirmed(const Result<bool>& is_held, bool has_session) {
  if (is_held && *is_held) return Step::held;
  if (!is_held && is_held.error().code != Errc::not_held) {
    host_.warn(formatted("{} may still be held for {}: start it again", what(), name_text(id())));
    return fail(is_held.error());
  }
  // The permit was revoked, or the keeper has only recorded the result of an earlier process.
  return has_session ? begin() : fail({Errc::session_lost, "the session ran out while waiting"});
}

WaitStep SemaphoreHostMachine::fail(Error error) {
  unlock_token();
  error_ = std::move(error);
  return Step::failed;
}

EndStep SemaphoreHostMachine::on_command_end(const CommandEnd& end, const Outcome& outcome,
                                             bool lost) {
  ending_ = {.end = end, .durable = options_.permit.durable};
  outcome_ = outcome_of_work(end, outcome);
  was_lost_ = lost && is_cut_off(end);
  if (was_lost_ || came_too_late(end)) return EndStep::give_up;
  return result().is_success() ? EndStep::settle : record();
}

EndStep SemaphoreHostMachine::on_settled(Settled settled, int signal) {
  ending_.settled = settled;
  if (settled == Settled::lost) {
    outcome_ = {.status = kLostStatus};
    return EndStep::give_up;
  }
  if (signal != 0) outcome_ = {.signal = signal};
  if (settled == Settled::check_cannot_run) {
    host_.warn(result().failure);
    outcome_ = {.status = static_cast<int>(ExitStatus::failed)};
  }
  return record();
}

// A paused run has no result to record.
EndStep SemaphoreHostMachine::record() {
  return result().is_pause() ? on_recorded({}) : EndStep::record;
}

EndStep SemaphoreHostMachine::on_recorded(const Result<void>& recorded) {
  if (recorded) {
    if (!result().frees) host_.warn(stays_held());
    return EndStep::exit;
  }
  const Error& error = recorded.error();
  // If the permit was taken away before we could notice, COMMAND may have run without it.
  const bool is_revoked = error.code == Errc::not_held;
  if (!options_.permit.durable && !is_revoked) {
    host_.warn(what() + " is released only when its lease expires: " + error.message);
    return EndStep::exit;
  }
  // A durable permit never expires, so tell the user that it may still be held.
  host_.warn(is_revoked ? "lost " + what() + " before the result was recorded: " + error.message
                        : what() + " may still be held (" + error.message + "): start " +
                              name_text(id()) + " again, or free it with: " + release_line());
  if (outcome_.status == 0) {
    outcome_.status = static_cast<int>(is_revoked ? ExitStatus::lost : ExitStatus::unreachable);
  }
  return EndStep::exit;
}

EndStep SemaphoreHostMachine::on_given_up(const Result<void>& given_up, bool is_held) {
  if (given_up && options_.pinned) host_.warn(stays_held());
  std::string reason;
  // A durable permit stays held if only the session is lost.
  if (!given_up) {
    reason = options_.permit.durable && is_held ? stays_held() : given_up.error().message;
  }
  if (ending_.settled == Settled::lost) {
    host_.warn(formatted("lost {} before it had settled; {} had succeeded{}", what(), command_,
                         given_up ? "" : "; " + reason));
  } else if (was_lost_ && !given_up) {
    host_.warn(reason);
  }
  return EndStep::exit;
}

std::string SemaphoreHostMachine::what() const {
  return "the permit of " + name_text(options_.name);
}

std::string SemaphoreHostMachine::own_name() const {
  return name_text(id()) + " in " + name_text(options_.name);
}

std::string SemaphoreHostMachine::release_line() const {
  return advised_command("semaphore", {options_.name}, {{"--release", id()}});
}

std::string SemaphoreHostMachine::stays_held() const {
  return what() + " stays held for " + name_text(id()) +
         ", so that its run can go on: start it again, or free it with: " + release_line();
}

}  // namespace conclave::runner
