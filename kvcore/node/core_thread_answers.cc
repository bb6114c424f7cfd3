// Passes the replica's answers back to the callers, and reports metrics.
#include <utility>

#include "conclave/node/core_thread.h"
#include "conclave/node/replica_metrics.h"

namespace conclave::server {
namespace {

// Long responses are encoded on a thread of their own, since that takes a while.
bool is_encoded_apart(const replica::Answer& answer, const api::ResponseRoom* room) {
  if (room != nullptr) return room->is_long();
  return answer.bytes >= replica::ReadWalks::budget_of_first_step().bytes;
}

}  // namespace

void CoreThread::answer(replica::Output& output) {
  has_answered_ = has_answered_ || !output.answers.empty() || !output.deliveries.empty();
  for (const replica::Answer& answer : output.answers) {
    Done done = take_done(answer);
    if (is_encoded_apart(answer, std::exchange(rooms_[answer.id], nullptr))) {
      answer_thread_->run_soon(
          [done = std::move(done), refusal = answer.refusal] { done(refusal); });
    } else if (answer.refusal == api::Refusal::upgrade_needed) {
      done(api::Outcome::said(api::StatusCode::failed_precondition, replica_->upgrade_advice()));
    } else {
      done(answer.refusal);
    }
  }
  for (watch::Delivery& delivery : output.deliveries) {
    const auto sink = sinks_.find(delivery.stream);
    if (sink != sinks_.end()) sink->second->deliver(std::move(delivery.batch));
  }
}

CoreThread::Done CoreThread::take_done(const replica::Answer& answer) {
  free_slots_.push_back(answer.id);
  --unanswered_;
  return std::exchange(slots_[answer.id], nullptr);
}

void CoreThread::collect_metrics(std::function<void(std::string)> done) {
  const bool posted = post([this, done] {
    MetricsText text;
    write_metrics(*replica_, text);
    text.gauge("conclave_requests_pending", "Requests that are not answered yet.",
               static_cast<double>(unanswered_));
    text.counter("etcd_server_leader_changes_seen_total", "Leaders that this member has followed.",
                 static_cast<double>(leader_changes_));
    text.counter("conclave_without_leader_seconds_total", "Time without a known leader.",
                 std::chrono::duration<double>(without_leader_).count());
    text.histogram("etcd_disk_wal_fsync_duration_seconds", "Syncs of the log.",
                   log_thread_->sync_times());
    text.histogram("etcd_disk_backend_commit_duration_seconds", "Commits to the store.",
                   store_thread_->commit_times());
    if (links_ != nullptr) links_->write_metrics(text);
    done(text.take());
  });
  if (!posted) done("");
}

}  // namespace conclave::server
