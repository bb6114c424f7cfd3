#include "conclave/node/core_thread.h"

#include <algorithm>
#include <utility>

namespace conclave::server {
namespace {

using std::chrono::steady_clock;

// How long a stopping node waits for the outcomes of its proposals.
constexpr auto kDrainTime = std::chrono::seconds(10);

}  // namespace

CoreThread::CoreThread(Parts parts, OnFailure on_failure)
    : tick_(parts.tick),
      queue_length_max_(parts.queue_length_max),
      on_failure_(std::move(on_failure)),
      replica_(std::move(parts.replica)),
      next_tick_(steady_clock::now()),
      repairs_(parts.repairs),
      directory_(std::move(parts.directory)),
      snapshot_idle_timeout_(parts.snapshot_idle_timeout),
      notice_(std::move(parts.notice)),
      store_(std::move(parts.store)),
      disk_(std::move(parts.disk)) {
  replica_->set_rooms(
      [this](replica::RequestId id) { return id < rooms_.size() ? rooms_[id] : nullptr; });
  // A disk thread may still fail after the core has ended, in its last sync.
  const auto report_failure = [this](const Error& error) {
    if (!post([this, error] { fail(error); })) tell_failure(error);
  };
  store_thread_ = std::make_unique<StoreThread>(
      store_,
      StoreThread::Callbacks{
          [this](std::uint64_t size, std::uint64_t in_use) {
            post([this, size, in_use] { replica_->batch_committed(size, in_use); });
          },
          [this](bool done, std::uint64_t size, std::uint64_t in_use) {
            post([this, done, size, in_use] { replica_->defragmented(done, size, in_use); });
          },
          report_failure});
  log_thread_ = std::make_unique<LogThread>(
      std::move(parts.log), LogThread::Callbacks{[this](std::uint64_t number) {
                                                   post([this, number] { log_persisted(number); });
                                                 },
                                                 report_failure});
  answer_thread_ = std::make_unique<WorkThread>();
  password_thread_ = std::make_unique<PasswordThread>(
      std::move(parts.passwords), [this](std::uint64_t number, std::optional<std::string> text) {
        post([this, number, text = std::move(text)] {
          replica_->password_done(number, text, BootClock::now());
        });
      });
  thread_ = std::thread([this] { run(); });
}

CoreThread::~CoreThread() {
  stop();
}

Result<void> CoreThread::connect(transport::Options options, const replica::Membership& others) {
  auto links = std::make_unique<PeerLinks>(
      directory_, PeerLinks::Core{[this](std::function<void(replica::Replica&)> work) {
                                    return post([this, work = std::move(work)] {
                                      if (!failure_ && !ignores_peers_) work(*replica_);
                                    });
                                  },
                                  [this](std::shared_ptr<ArrivedSnapshot> arrived) {
                                    return post([this, arrived = std::move(arrived)] {
                                      take_arrived(arrived);
                                    });
                                  },
                                  [this](const std::string& text) { notice(text); }});
  if (Result<void> started = links->start(std::move(options), others); !started) return started;
  // Passes the links to the driving thread, which uses them from its next step on.
  const auto shared = std::make_shared<std::unique_ptr<PeerLinks>>(std::move(links));
  post([this, shared] {
    links_ = std::move(*shared);
    const std::lock_guard guard(mutex_);
    inbox_ = links_->inbox();
    lend_inbox(true);
  });
  return {};
}

void CoreThread::connect_later(transport::Options options) {
  post([this, options = std::move(options)] { later_links_ = options; });
}

void CoreThread::connect_if_due() {
  const raft::ConfigState& members = replica_->raft().config();
  if (!later_links_ || members.voters.size() + members.learners.size() < 2) return;
  // Open the port on another thread, so that threads that wait for the core are not held up.
  const auto begun = run_on_answer_thread([this, options = *std::exchange(later_links_, {})] {
    const Result<void> connected = connect(options, {});
    notice(connected ? "there is another member: this one listens for it from now on"
                     : "this member cannot listen for the other one, and has to be restarted: " +
                           connected.error().message);
  });
  static_cast<void>(begun);  // false only if the core is shutting down
}

void CoreThread::begin_stop() {
  post([this] { replica_->drain(); });
}

void CoreThread::stop() {
  const std::lock_guard guard(stop_mutex_);
  if (!thread_.joinable()) return;
  {
    const std::lock_guard lock(mutex_);
    ending_ = true;
  }
  detach();
  post([this] {
    drain_until_ = steady_clock::now() + kDrainTime;
    stopping_ = true;
    replica_->drain();
  });
  thread_.join();
  if (links_ != nullptr) links_->stop();
  links_.reset();
  answer_thread_.reset();
  password_thread_.reset();
  // Stop the log thread first: the log must hold every entry that the store is about to commit.
  log_thread_.reset();
  store_thread_.reset();
  replica_.reset();
  arrived_.reset();
  store_.reset();
}

void CoreThread::submit(const api::AnyCall& call, Done done) {
  enqueue({call, std::move(done), nullptr});
}

void CoreThread::submit_in(api::ResponseRoom& room, const api::AnyCall& call, Done done) {
  enqueue({call, std::move(done), &room});
}

void CoreThread::enqueue(Submission submission) {
  std::optional<api::Refusal> refusal;
  {
    const std::lock_guard guard(mutex_);
    if (closed_) {
      refusal = api::Refusal::stopped;
    } else if (submissions_.size() >= queue_length_max_) {
      refusal = api::Refusal::too_many_requests;
    } else {
      if (submissions_.empty() && events_.empty()) wake_driver();
      submissions_.push_back(std::move(submission));
      return;
    }
  }
  submission.done(refusal);
}

bool CoreThread::post(Event event) {
  const std::lock_guard guard(mutex_);
  if (closed_) return false;
  if (submissions_.empty() && events_.empty()) wake_driver();
  events_.push_back(std::move(event));
  return true;
}

void CoreThread::log_persisted(std::uint64_t number) {
  replica_->log_persisted(number);
  if (disk_order_.complete_installation(number)) finish_installation();
}

void CoreThread::run() {
  for (;;) {
    wait_for_work();
    step();
    write_log();
    if (stopping_ && finished()) break;
    let_go();
  }
  {
    const std::lock_guard guard(mutex_);
    closed_ = true;
    taken_submissions_.swap(submissions_);
    taken_events_.swap(events_);
  }
  // These events still have to run: they may open streams or report failures.
  for (const Event& event : taken_events_) event();
  for (const Submission& submission : taken_submissions_) {
    submission.done(api::Refusal::stopped);
  }
  give_up_abandoned();
  replica_->abandon(api::Refusal::timeout);
  carry_out(replica_->take_output());
  write_log();
  refuse_snapshots();
  close_streams(api::Refusal::stopped);
}

// Once no caller waits, the core ignores messages from other members. Under load they would keep
// adding entries, and the store would never have all of them.
bool CoreThread::finished() {
  if (failure_ || steady_clock::now() >= drain_until_) return true;
  if (!replica_->idle()) return false;
  ignores_peers_ = true;
  return replica_->settled();
}

void CoreThread::step() {
  {
    const std::lock_guard guard(mutex_);
    taken_submissions_.swap(submissions_);
    taken_events_.swap(events_);
  }
  const Instant now = BootClock::now();
  for (const Event& event : taken_events_) event();
  taken_events_.clear();
  for (Submission& submission : taken_submissions_) {
    if (failure_) {
      submission.done(api::Refusal::stopped);
      continue;
    }
    if (free_slots_.empty()) {
      free_slots_.push_back(slots_.size());
      slots_.emplace_back();
      rooms_.emplace_back();
    }
    const std::uint64_t slot = free_slots_.back();
    free_slots_.pop_back();
    slots_[slot] = std::move(submission.done);
    rooms_[slot] = submission.room;
    ++unanswered_;
    replica_->submit(slot, submission.call, now);
  }
  taken_submissions_.clear();
  if (!abandoned_.empty()) give_up_abandoned();
  const auto steady = steady_clock::now();
  const bool tick_due = steady >= next_tick_;
  // Skip missed ticks: replaying them after a process stall would trigger an immediate election.
  if (tick_due) next_tick_ = std::max(next_tick_ + tick_, steady);
  if (failure_) return;
  if (tick_due) {
    replica_->tick(now);
    note_space();
    note_stall();
    check_directory(now);
    close_idle_snapshots(now);
  }
  if (stopping_) replica_->flush();
  if (Result<void> processed = replica_->process(now); !processed) fail(processed.error());
  note_leader(now);
  carry_out(replica_->take_output());
  connect_if_due();
  if (links_ != nullptr) links_->follow(*replica_);
  if (!knows_removal_ && !failure_ && replica_->is_removed()) {
    knows_removal_ = true;
    store_thread_->run_soon([this] {
      const Result<void> marked = directory_.mark_removed();
      // The notice comes last, since an operator who reads it may end the process at once.
      if (marked)
        notice(
            "this member was removed from the cluster, and exits once the others have learned it");
      return marked;
    });
  }
  if (repairs_ && !failure_ && replica_->is_repaired()) {
    repairs_ = false;
    store_thread_->run_soon([this] { return directory_.end_repair(); });
    notice("this member has caught up and votes again");
  }
}

void CoreThread::note_leader(Instant now) {
  needs_credentials_.store(replica_->needs_credentials(), std::memory_order_release);
  ready_.store(!failure_ && replica_->may_serve(), std::memory_order_release);
  has_leader_.store(replica_->accepts_leader_calls(now), std::memory_order_release);
  is_cut_off_.store(replica_->is_cut_off(now), std::memory_order_release);
  is_learner_.store(replica_->is_learner(), std::memory_order_release);
  const raft::NodeId leader = replica_->raft().leader();
  if (leader == 0 && looked_for_leader_ != Instant()) without_leader_ += now - looked_for_leader_;
  looked_for_leader_ = now;
  if (std::exchange(last_leader_, leader) != leader && leader != 0) ++leader_changes_;
}

// Reports the alarm NOSPACE to the operator, since it makes the server refuse puts.
void CoreThread::note_space() {
  const bool is_short = replica_->state().alarms().any(etcdserverpb::NOSPACE);
  if (std::exchange(is_short_of_space_, is_short) == is_short) return;
  notice(is_short ? "the alarm NOSPACE is raised: puts and new leases are refused"
                  : "the alarm NOSPACE is cleared: puts and new leases are accepted again");
}

// Streams end with `unhealthy`, because etcd's Go client then resumes its watches at another
// member. After `no_leader` it would end them. The last tick of a stall ends the streams that
// open_watch() has held back since the tick before.
void CoreThread::note_stall() {
  const replica::Stall before = std::exchange(stall_, replica_->stall());
  if (stall_.is_behind || before.is_behind) close_streams(api::Refusal::unhealthy);
  if (stall_ == before) return;
  if (stall_.any() && before.any() && describe(stall_) == describe(before)) return;
  notice(stall_.any() ? "this member is " + describe(stall_) : "this member is no longer stalled");
}

// A check in each sync would slow down every write. So a member goes on for a moment.
void CoreThread::check_directory(Instant now) {
  constexpr Duration kPause = std::chrono::milliseconds(250);
  if (now - directory_checked_at_ < kPause || is_checking_directory_.exchange(true)) return;
  directory_checked_at_ = now;
  store_thread_->run_soon([this] {
    is_checking_directory_ = false;
    return directory_check_.run();
  });
}

void CoreThread::carry_out(replica::Output output) {
  // If there are entries to sync, sends them to the followers first, so that they sync them at the
  // same time as this member. Otherwise answers clients first; followers learn of the commit later.
  const bool peers_first = replica::must_sync(output.log_writes);
  if (!peers_first) answer(output);
  if (!failure_) {
    if (!output.log_writes.empty()) disk_order_.add(std::move(output.log_writes));
    if (has_several_calls()) write_log();
    if (output.batch) store_thread_->commit(std::move(output.batch));
    if (output.defragment) store_thread_->defragment();
    for (auto& job : output.password_jobs) password_thread_->run_soon(std::move(job));
    if (output.release_log) log_thread_->release(*output.release_log);
    carry_out_for_peers(output);
  }
  if (peers_first) answer(output);
}

void CoreThread::carry_out_for_peers(replica::Output& output) {
  if (links_ != nullptr) links_->send(std::move(output.to_peers));
  for (replica::Output::Snapshot& snapshot : output.snapshots) {
    if (snapshot.to != 0) {
      links_->send_snapshot(std::move(snapshot), store_);
    } else {
      open_pieces(std::move(snapshot));
    }
  }
  if (output.discard_arrived) discard_arrival();
  exchange_stores_if_due();
}

void CoreThread::take_arrived(std::shared_ptr<ArrivedSnapshot> arrived) {
  if (failure_) return;
  arrived_ = std::move(arrived);
  replica_->snapshot_arrived(arrived_->data_incarnation, arrived_->head, std::move(arrived_->state),
                             BootClock::now());
}

// Runs `see_to_files` on the store's thread. Only then may another snapshot arrive, since its files
// have the same names.
void CoreThread::end_arrival(std::function<Result<void>()> see_to_files) {
  store_thread_->run_soon([this, arrived = std::exchange(arrived_, {}),
                           see_to_files = std::move(see_to_files)]() mutable -> Result<void> {
    arrived.reset();
    if (Result<void> done = see_to_files(); !done) return done;
    post([this] { links_->arrival_over(); });
    return {};
  });
}

// Removes the files of the snapshot, since the log may need the disk space.
void CoreThread::discard_arrival() {
  end_arrival([this]() -> Result<void> {
    if (const Result<void> cleared = directory_.clear_incoming(); !cleared) {
      notice(cleared.error().message);
    }
    return {};
  });
}

// Exchanges the stores' files on the store's thread, after all earlier jobs.
void CoreThread::exchange_stores_if_due() {
  const std::optional<raft::LogPosition> position = disk_order_.take_exchange();
  if (!position) return;
  store_thread_->replace(
      arrived_->store,
      [this, position = *position, store = arrived_->store] {
        const Result<void> installed = directory_.install(position);
        if (installed) store->set_directory(directory_.store());
        return installed;
      },
      [this] {
        post([this] {
          if (failure_) return;
          disk_order_.exchanged();
          write_log();
        });
      });
}

void CoreThread::finish_installation() {
  // The store's thread closes the old store, since closing a deleted file waits for the disk.
  end_arrival([this, old = std::exchange(store_, arrived_->store)]() mutable {
    old.reset();
    return directory_.end_installation();
  });
  notice("a snapshot of another member was installed");
}

void CoreThread::notice(const std::string& text) const {
  if (notice_) notice_(text);
}

void CoreThread::write_log() {
  std::vector<replica::Output::LogWrite> writes = disk_order_.take_log_writes(stopping_);
  if (!writes.empty()) log_thread_->write(std::move(writes));
}

// Fail-stop: from now on nothing is written, applied or answered with success. After a restart,
// proposals may or may not be carried out, so their callers get a timeout, which leaves the outcome
// open.
void CoreThread::fail(const Error& error) {
  if (failure_) return;
  failure_ = error;
  disk_order_ = {};
  Result<void> marked;
  if (replica_->has_lost_log()) marked = directory_.mark_damaged(error.message);
  if (replica_->is_removed()) marked = directory_.mark_removed();
  if (!marked) notice(marked.error().message);
  ready_.store(false, std::memory_order_release);
  replica_->abandon(api::Refusal::timeout);
  carry_out(replica_->take_output());
  refuse_snapshots();
  close_streams(api::Refusal::stopped);
  tell_failure(error);
}

void CoreThread::tell_failure(const Error& error) {
  if (!failure_told_.exchange(true)) on_failure_(error);
}

void CoreThread::close_streams(api::Refusal reason) {
  for (const auto& [id, sink] : sinks_) sink->close(reason);
  sinks_.clear();
}

}  // namespace conclave::server
