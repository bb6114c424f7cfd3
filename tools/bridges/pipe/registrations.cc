#include "conclave/pipe/registrations.h"

#include <string>
#include <utility>

#include "conclave/base/printing.h"
#include "conclave/pipe/holds.h"
#include "conclave/registry/entries.h"

namespace conclave::pipe_bridge {
namespace {

// Whether the error is about permissions or the login, so that a retry cannot help.
bool is_denied(const Error& error) {
  return error.reason == ErrorReason::missing_right ||
         error.reason == ErrorReason::login_required || error.reason == ErrorReason::login_refused;
}

}  // namespace

Result<void> Registrations::announce(Call& call, Request& request) {
  Instance instance;
  call.name = instance.service = request.needed_text("service");
  instance.address = request.needed_text("address");
  instance.id = request.text("instance").value_or(instance.address);
  instance.weight = request.number("weight").value_or(instance.weight);
  instance.zone = request.text("zone").value_or("");
  instance.version = request.text("version").value_or("");
  instance.metadata = request.named_texts("metadata");
  instance.tags = request.texts("tags");
  const Result<InstanceStatus> status = parse_status(request.text("status").value_or("up"));
  if (Result<void> good = request.check(); !good) return good;
  if (!status) return status.error();
  instance.status = *status;
  if (!registry_) {
    auto opened = Registry::open(calls_.client(), {.session = session_options(calls_.options())});
    if (!opened) return opened.error();
    registry_ = *std::move(opened);
  }
  Result<Registration> registration = registry_->announce(std::move(instance));
  if (!registration) return registration.error();
  announced_.emplace(call.id, Announced{*std::move(registration)});
  answer_when_stored(call, call.id);
  return {};
}

Result<void> Registrations::set_status(Call& call, Request& request) {
  const RequestId id = request.needed_number("of");
  const Result<InstanceStatus> status = parse_status(request.needed_text("status"));
  if (Result<void> good = request.check(); !good) return good;
  if (!status) return status.error();
  if (!has(id)) return Error{Errc::not_held, "that request has no registered instance"};
  Registration& registration = announced_.at(id).registration;
  call.name = registration.instance().service;
  if (Result<void> set = registration.set_status(*status); !set) return set;
  answer_when_stored(call, id);
  return {};
}

Result<void> Registrations::step_aside(Call& call, Request& request) {
  const RequestId id = request.needed_number("of");
  if (Result<void> good = request.check(); !good) return good;
  if (!has(id)) return Error{Errc::not_held, "that request has no registered instance"};
  Registration& registration = announced_.at(id).registration;
  registration.step_aside();
  calls_.answer(call, Json{{"state", enumerator_name(registration.state())}});
  return {};
}

// Asks the cluster, because a registration's own state may be a moment behind.
Result<void> Registrations::look_up(Call& call, Request& request) {
  call.name = request.needed_text("service");
  const std::string id = request.needed_text("instance");
  if (Result<void> good = request.check(); !good) return good;
  const auto answer = [this, call](const Result<GetResult>& got) {
    if (!got) return calls_.answer(call, got.error());
    calls_.answer(call, Json{{"announced", !got->kvs.empty()}});
  };
  calls_.client().async_get({.key = registry::instance_key(call.name, id)}, {.stop = call.stop},
                            answer);
  return {};
}

void Registrations::answer_when_stored(const Call& call, RequestId id) {
  const auto answer = [this, call, id](const Result<void>& stored) {
    const auto found = announced_.find(id);
    if (found == announced_.end()) {
      return calls_.answer(call, Error{Errc::cancelled, "the instance was withdrawn"});
    }
    if (!stored && is_denied(stored.error())) {
      if (call.id == id) announced_.erase(found);
      const Error& error = stored.error();
      return calls_.answer(call, Error{Errc::permission_denied, error.message, error.reason});
    }
    if (!stored && stored.error().code == Errc::timed_out) {
      calls_.output().warn(stored.error().message);
    }
    if (call.id != id) report_states();
    update(found->second);
    calls_.answer(call, found->second.reported);
  };
  announced_.at(id).registration.async_wait(
      {.stop = call.stop, .deadline = calls_.request_deadline()}, answer);
}

void Registrations::withdraw(const Call& call, RequestId id) {
  announced_.at(id).registration.async_withdraw(
      [this, call](const Result<void>& gone) { calls_.answer(call, empty_response(gone)); });
  announced_.erase(id);
}

bool Registrations::update(Announced& announced) {
  const Registration& registration = announced.registration;
  const Json state{{"state", enumerator_name(registration.state())},
                   {"lost", registration.why_lost().has_value()},
                   {"guard", guard_of(registration.still_registered())}};
  if (std::exchange(announced.reported, state) == state) return false;
  // Report a loss at once, because the instance may have registered again by the next tick.
  announced.on_lost = std::make_unique<std::stop_callback<Executor::Task>>(
      registration.lost(), [this] { calls_.executor().post([this] { report_states(); }); });
  return true;
}

void Registrations::report_states() {
  for (auto& [id, announced] : announced_) {
    if (announced.reported.is_null() || !update(announced)) continue;
    Json event = announced.reported;
    event.update({{"event", "state"}, {"of", id}});
    calls_.output().send(event);
  }
}

void Registrations::close() {
  // Ignore errors: an instance that could not be withdrawn disappears when its lease expires.
  if (registry_) static_cast<void>(registry_->close());
}

}  // namespace conclave::pipe_bridge
