#include "conclave/semaphore/own_keys.h"

#include <string>
#include <utility>

namespace conclave::semaphore {

void OwnKeys::note_admitted(std::int64_t revision) {
  // A reservation is older than the transaction that confirms it.
  std::int64_t& created = config_.terms->own.create_revision;
  if (created == 0) created = revision;
  holder_revision_ = created;
  remove_late_reservation();
  queued_ = false;  // the transaction that granted the permit also deleted our queue keys
}

void OwnKeys::note_error(Request::Kind request, const Error& error) {
  if (request == Request::Kind::read || request == Request::Kind::other_write) return;
  if (error.code == Errc::unavailable || error.code == Errc::permission_denied) return;
  // A failed write may still have created its key: etcd applies a write even when it reports that
  // the quota is exceeded. After a transient error, the write may also be applied later.
  unanswered_.insert(request);
  if (machine::is_transient(error.code)) may_arrive_late_ = true;
}

void OwnKeys::note_response(Request::Kind request, const Result<TxnResult>& response) {
  if (!response) return note_error(request, response.error());
  if (!response->succeeded) return;
  if (request == Request::Kind::admission) return note_admitted(response->revision);
  note_queued();
}

bool OwnKeys::may_be_admitted_from_queue() const {
  return requests_.is_admissible() && queued_;
}

// A delayed request to join the queue can create our queue key at any time. Another waiter may then
// grant us a permit before our session has removed that key.
bool OwnKeys::may_be_admitted_after_late_entry() const {
  return requests_.is_admissible() && has_unanswered_entry();
}

// The session cannot watch for a delayed permit without a lease, but a reservation has a lease.
void OwnKeys::remove_late_reservation() {
  if (!config_.demand.durable || !may_be_admitted_after_late_entry()) return;
  actions_.emplace_back(session::RemoveKey{
      .key = requests_.holder_key(), .uncertain = may_arrive_late_, .lease = config_.lease});
}

void OwnKeys::remove_all() {
  remove_late_reservation();
  const bool may_hold = holder_revision_ != 0 || unanswered_.contains(Request::Kind::admission) ||
                        may_be_admitted_from_queue() || may_be_admitted_after_late_entry();
  // Keep a permit that was taken over from an earlier process, because its work is unfinished.
  if (may_hold && !config_.terms->taken_over_from) remove_holder(RunEnd::unused);
  // In this case remove_holder() also deletes our queue key, so do not delete that key twice.
  if (may_be_admitted_from_queue() && requests_.zone_key().empty()) queued_ = false;
  remove_from_queues();
}

void OwnKeys::remove_from_queues() {
  const auto remove = [this](const std::string& key, Request::Kind created_by) {
    const bool late = unanswered_.contains(created_by);
    if (!queued_ && !late) return;
    actions_.emplace_back(session::RemoveKey{.key = key, .uncertain = late && may_arrive_late_});
  };
  const bool has_zone = !requests_.zone_key().empty();
  if (has_zone) remove(requests_.zone_key(), Request::Kind::entry);
  remove(requests_.gate_key(), has_zone ? Request::Kind::gate : Request::Kind::entry);
}

void OwnKeys::remove_holder(RunEnd run_end) {
  const bool late = unanswered_.contains(Request::Kind::admission);
  const bool durable = config_.demand.durable;
  const bool leaves_queue = (late && durable) || may_be_admitted_from_queue();
  const bool may_appear = !durable && (late || may_be_admitted_after_late_entry());
  const std::string& queue_key = requests_.waiter_key(requests_.first_level());
  session::RemoveKey removal{.key = requests_.holder_key(),
                             .create_revision = holder_revision_,
                             .uncertain = may_appear && may_arrive_late_,
                             .outlives_session = durable,
                             .prerequisite = leaves_queue ? queue_key : ""};
  if (!requests_.receipt_key().empty()) {
    removal.with.emplace_back(Delete{.key = requests_.receipt_key()});
  }
  const PermitTerms& terms = *config_.terms;
  if (terms.id_lock) removal.with.emplace_back(Delete{.key = terms.id_lock->key()});
  const std::string timer = requests_.keys().timer(config_.demand.id);
  // The store may have a record of our run even without `has_run`: saving a checkpoint creates it.
  const bool may_have_run = terms.has_run || !terms.checkpoint_key.empty();
  if (terms.has_run && run_end == RunEnd::unused && terms.replaced_run) {
    removal.with.emplace_back(Put{.key = terms.run_key, .value = terms.replaced_run->encode()});
  } else if (run_end == RunEnd::paused && !terms.checkpoint_key.empty()) {
    const Put paused{.key = terms.run_key, .value = Run::paused(config_.demand.info).encode()};
    Txn in_time{.compares = {exists(terms.run_key)}, .success = {paused}};
    if (!terms.own.timer.empty()) in_time.compares.push_back(exists(timer));
    removal.with.emplace_back(std::move(in_time));
  } else if (may_have_run && run_end != RunEnd::unfinished) {
    Txn in_time{.compares = {exists(timer)}};
    auto& deletes = run_end == RunEnd::finished_if_in_time ? in_time.success : removal.with;
    deletes.emplace_back(Delete{.key = terms.run_key});
    if (!terms.checkpoint_key.empty()) deletes.emplace_back(Delete{.key = terms.checkpoint_key});
    if (!in_time.success.empty()) removal.with.emplace_back(std::move(in_time));
  }
  if (!terms.own.timer.empty()) removal.with.emplace_back(Delete{.key = timer, .prev_kv = true});
  actions_.emplace_back(std::move(removal));
}

}  // namespace conclave::semaphore
