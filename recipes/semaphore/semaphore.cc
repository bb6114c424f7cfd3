#include "conclave/semaphore/semaphore.h"

#include <algorithm>
#include <utility>

#include "conclave/semaphore/entries.h"
#include "conclave/semaphore/permit_machine.h"
#include "conclave/session/claim.h"
#include "conclave/session/claim_wait.h"

namespace conclave {
namespace {

using semaphore::check_part;
using semaphore::PermitConfig;

// How long a try waits for the store's answers.
constexpr Duration kTryTimeout = std::chrono::seconds(5);

Error wrong(const std::string& what) {
  return {Errc::invalid_argument, what};
}

Result<void> check(const std::string& name, const SemaphoreOptions& semaphore,
                   const PermitOptions& options) {
  if (Result<void> good = check_part("name", name); !good) return good;
  if (semaphore.limit) {
    if (Result<void> good = semaphore.limit->check(); !good) return good;
  }
  if (options.weight < 1) return wrong("weight must be at least 1");
  if (!options.zone.empty()) {
    if (Result<void> good = check_part("zone", options.zone); !good) return good;
  }
  if (!options.id.empty()) {
    if (Result<void> good = semaphore::check_id(options.id); !good) return good;
  }
  if (options.durable && options.id.empty()) return wrong("id must be given to a durable permit");
  if (options.hold_for.count() < 0) return wrong("deadline must not be in the past");
  if (options.hold_for.count() > 0 && !options.durable) {
    return wrong("deadline is for durable permits only");
  }
  return {};
}

PermitConfig config_of(const std::string& name, const SemaphoreOptions& semaphore,
                       const PermitOptions& options) {
  PermitConfig config;
  config.demand = {.name = name,
                   .weight = options.weight,
                   .zone = options.zone,
                   .id = options.id,
                   .durable = options.durable,
                   .info = HolderInfo::of_this_process(semaphore.label),
                   .limit = semaphore.limit};
  config.hold_for = options.hold_for;
  return config;
}

int position_of(const SemaphoreState& state, const std::string& ticket_end) {
  const auto own = std::ranges::find_if(
      state.queue, [&](const PermitWaiter& waiter) { return waiter.key.ends_with(ticket_end); });
  return own == state.queue.end() ? 0 : own->position;
}

}  // namespace

Semaphore::Semaphore(Session& session, std::string name, SemaphoreOptions options)
    : session_(session.core()), name_(std::move(name)), options_(std::move(options)) {}

Result<Permit> Semaphore::acquire(const PermitOptions& options) {
  for (;;) {
    Result<Permit> permit = acquire(options, false);
    // would_block means that another process with this id was admitted first. Retry to wait for it.
    if (permit || permit.error().code != Errc::would_block) return permit;
  }
}

Result<Permit> Semaphore::try_acquire(PermitOptions options) {
  options.deadline = session_->executor().now() + kTryTimeout;
  return acquire(options, true);
}

Result<Permit> Semaphore::acquire(const PermitOptions& options, bool only_if_free) {
  if (Result<void> good = check(name_, options_, options); !good) return good.error();
  if (options.stop.stop_requested()) {
    return Error{Errc::cancelled, "the wait for " + name_ + " was cancelled"};
  }
  PermitConfig config = config_of(name_, options_, options);
  config.only_if_free = only_if_free;
  if (options.deadline) config.deadline = *options.deadline;
  const std::shared_ptr<semaphore::PermitTerms> terms = config.terms;
  const std::shared_ptr<session::Claim> claim = semaphore::make_permit(session_, std::move(config));
  session::ClaimWait wait{.stop = options.stop, .status_interval = options.status_interval};
  if (options.on_wait) {
    wait.on_status = [&](Duration waited) {
      Result<SemaphoreState> state = status(claim->store(), name_);
      if (!state) return;
      const int position = position_of(*state, terms->ticket_end);
      options.on_wait({.position = position,
                       .waited = std::chrono::duration_cast<std::chrono::milliseconds>(waited),
                       .state = *std::move(state)});
    };
  }
  const Result<void> granted = session::wait_for(claim, wait);
  if (!granted) return granted.error();
  return Permit(claim, terms);
}

}  // namespace conclave
