#include "conclave/node/core_thread.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "conclave/node/replica_metrics.h"

namespace conclave::server {
namespace {

using std::chrono::steady_clock;

// How long a stopping node waits for the outcomes of its proposals.
constexpr auto kDrainTime = std::chrono::seconds(10);

// Long responses are encoded on a thread of their own, since that takes a while.
bool is_encoded_apart(const replica::Answer& answer, const api::ResponseRoom* room) {
  if (room != nullptr) return room->is_long();
  return answer.bytes >= replica::ReadWalks::budget_of_first_step().bytes;
}

}  // namespace

CoreThread::CoreThread(Parts parts, OnFailure on_failure)
    : tick_(parts.tick),
      on_failure_(std::move(on_failure)),
      notice_(parts.notice ? std::move(parts.notice) : [](const std::string&) {}),
      news_(parts.news ? std::move(parts.news) : notice_),
      role_hooks_(std::move(parts.role_hooks)),
      queue_(parts.queue_length_max),
      replica_(std::move(parts.replica)),
      client_snapshots_(
          queue_, parts.snapshot_idle_timeout,
          {[this](std::function<void()> work) { return run_on_answer_thread(std::move(work)); },
           [this](std::uint64_t number) {
             if (!failure_) replica_->snapshot_ended(number, true);
           }}),
      next_tick_(steady_clock::now()),
      repairs_(parts.repairs),
      directory_(std::move(parts.directory)),
      store_(std::move(parts.store)),
      disk_(std::move(parts.disk)) {
  replica_->set_rooms(
      [this](replica::RequestId id) { return id < slots_.size() ? slots_[id].room : nullptr; });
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
  report_roles();
  thread_ = std::thread([this] { run(); });
}

CoreThread::~CoreThread() {
  stop();
}

Result<void> CoreThread::connect(transport::Options options, const replica::Membership& others) {
  PeerLinks::Core core{.post = {}, .arrived = {}, .notice = notice_, .news = news_};
  core.post = [this](std::function<void(replica::Replica&)> work) {
    return post([this, work = std::move(work)] {
      if (!failure_ && !ignores_peers_) work(*replica_);
    });
  };
  core.arrived = [this](std::shared_ptr<ArrivedSnapshot> arrived) {
    return post([this, arrived = std::move(arrived)] { take_arrived(arrived); });
  };
  auto links = std::make_unique<PeerLinks>(directory_, std::move(core));
  if (Result<void> started = links->start(std::move(options), others); !started) return started;
  // Passes the links to the driving thread, which uses them from its next step on.
  const auto shared = std::make_shared<std::unique_ptr<PeerLinks>>(std::move(links));
  post([this, shared] {
    links_ = std::move(*shared);
    queue_.set_inbox(links_->inbox());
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
  run_on_answer_thread([this, options = *std::exchange(later_links_, {})] {
    const Result<void> connected = connect(options, {});
    if (connected) return news_("there is another member: this one listens for it from now on");
    notice_("this member cannot listen for the other one, and has to be restarted: " +
            connected.error().message);
  });
}

void CoreThread::begin_stop() {
  post([this] { replica_->drain(); });
}

void CoreThread::stop() {
  const std::lock_guard guard(stop_mutex_);
  if (!thread_.joinable()) return;
  queue_.begin_end();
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
  queue_.submit({call, std::move(done), nullptr});
}

void CoreThread::submit_in(api::ResponseRoom& room, const api::AnyCall& call, Done done) {
  queue_.submit({call, std::move(done), &room});
}

void CoreThread::abandon(const google::protobuf::Message* response,
                         std::function<void()> forgotten) {
  const bool posted = post([this, response, forgotten] {
    abandoned_.push_back({response, forgotten});
  });
  if (!posted) forgotten();
}

void CoreThread::snapshot(const api::Credentials* /*credentials*/,
                          std::function<void(std::shared_ptr<SnapshotPieces>)> opened) {
  const bool posted = post([this, opened] {
    if (failure_ || stopping_) return opened(nullptr);
    client_snapshots_.expect(replica_->begin_snapshot(), opened);
  });
  if (!posted) opened(nullptr);
}

void CoreThread::collect_metrics(std::function<void(std::string)> done) {
  const bool posted = post([this, done] {
    MetricsText text;
    write_metrics(*replica_, text);
    text.gauge("conclave_requests_pending", "Requests that are not answered yet.", unanswered());
    status_.write_metrics(text);
    text.histogram("etcd_disk_wal_fsync_duration_seconds", "Syncs of the log.",
                   log_thread_->sync_times());
    text.histogram("etcd_disk_backend_commit_duration_seconds", "Commits to the store.",
                   store_thread_->commit_times());
    if (links_ != nullptr) links_->write_metrics(text);
    done(text.take());
  });
  if (!posted) done("");
}

bool CoreThread::run_on_answer_thread(std::function<void()> work) {
  return queue_.unless_closed([&] { answer_thread_->run_soon(std::move(work)); });
}

void CoreThread::log_persisted(std::uint64_t number) {
  replica_->log_persisted(number);
  if (disk_order_.complete_installation(number)) finish_installation();
}

void CoreThread::run() {
  for (;;) {
    queue_.acquire();
    step();
    write_log();
    if (stopping_ && finished()) break;
    let_go();
  }
  queue_.close(taken_);
  // These events still have to run: they may open streams or report failures.
  for (const CoreQueue::Event& event : taken_.events) event();
  for (const CoreQueue::Submission& submission : taken_.submissions) {
    submission.done(api::Refusal::stopped);
  }
  give_up_abandoned();
  replica_->abandon(api::Refusal::timeout);
  carry_out(replica_->take_output());
  write_log();
  client_snapshots_.refuse_waiting();
  watch_sinks_.stop();
}

// Once no caller waits, the core ignores messages from other members. Under load they would keep
// adding entries, and the store would never have all of them.
bool CoreThread::finished() {
  if (failure_ || steady_clock::now() >= drain_until_) return true;
  if (!replica_->idle()) return false;
  ignores_peers_ = true;
  return replica_->settled();
}

steady_clock::time_point CoreThread::drive() {
  const auto host = queue_.try_acquire();
  if (!host) return host.error();
  has_answered_ = false;
  step();
  const Sync sync = sync_here(**host);
  if (sync == Sync::replaced) return steady_clock::time_point::max();
  if (sync == Sync::done) step();
  write_log();
  let_go();
  return queue_.next_drive();
}

// A single request spends most of its time waiting for threads to wake each other. So, if the disk
// is fast, this thread syncs the log itself. Meanwhile it does not own the replica: if the disk
// hangs, another thread can take over.
CoreThread::Sync CoreThread::sync_here(const Host& host) {
  if (failure_ || disk_order_.is_installing() || has_several_calls() || !disk_order_.wants_sync() ||
      !log_thread_->try_begin_here()) {
    return Sync::none;
  }
  const std::vector<replica::Output::LogWrite> writes = disk_order_.take_log_writes(false);
  if (has_answered_ && host.flush) host.flush();  // or they would wait for this sync
  const std::uint64_t number = queue_.begin_sync();
  const std::optional<std::uint64_t> persisted = log_thread_->write_here(writes);
  if (!queue_.end_sync(number)) {
    if (persisted) post([this, ready = *persisted] { log_persisted(ready); });
    return Sync::replaced;
  }
  if (persisted) log_persisted(*persisted);
  return persisted ? Sync::done : Sync::none;
}

// Releases the replica, and sets the latest time at which it must be driven again.
void CoreThread::let_go() {
  const auto now = steady_clock::now();
  auto next_step = next_tick_;
  // A failed replica is not driven any more, so has_more() would stay true for ever.
  if (!failure_) {
    if (replica_->has_more()) {
      next_step = now;
    } else if (const auto deadline = replica_->next_deadline()) {
      next_step = std::min(next_step, now + (*deadline - BootClock::now()));
    }
    // Nothing tells the core that a response has room again.
    constexpr std::chrono::milliseconds kRoomPause{2};
    if (replica_->has_long_reads()) next_step = std::min(next_step, now + kRoomPause);
  }
  queue_.release(next_step);
}

void CoreThread::step() {
  queue_.take(taken_);
  const Instant now = BootClock::now();
  for (const CoreQueue::Event& event : taken_.events) event();
  taken_.events.clear();
  for (CoreQueue::Submission& submission : taken_.submissions) start_call(submission, now);
  taken_.submissions.clear();
  if (!abandoned_.empty()) give_up_abandoned();

  const auto steady = steady_clock::now();
  const bool tick_due = steady >= next_tick_;
  // Skip missed ticks: replaying them after a process stall would trigger an immediate election.
  if (tick_due) next_tick_ = std::max(next_tick_ + tick_, steady);
  if (failure_) return;
  if (tick_due) tick(now);
  if (stopping_) replica_->flush();
  if (Result<void> processed = replica_->process(now); !processed) fail(processed.error());
  if (!failure_) report_roles();
  status_.update(*replica_, failure_.has_value(), now);
  if (links_ != nullptr) links_->note_standing(*replica_);
  carry_out(replica_->take_output());
  connect_if_due();
  if (links_ != nullptr) links_->follow(*replica_);
  if (!failure_) update_marks();
}

void CoreThread::start_call(CoreQueue::Submission& submission, Instant now) {
  if (failure_) return submission.done(api::Refusal::stopped);
  // A learner refuses writes anyway, with a reason of its own.
  if (role_hooks_.on_roles && !status_.is_learner && barrier_.holds(submission)) return;
  const bool changes_roles = std::holds_alternative<api::RoleAddCall>(submission.call) ||
                             std::holds_alternative<api::RoleDeleteCall>(submission.call);
  if (changes_roles && role_hooks_.check_change) {
    if (const Result<void> allowed = role_hooks_.check_change(submission.call); !allowed) {
      return submission.done({api::StatusCode::failed_precondition, allowed.error().message});
    }
  }
  if (free_slots_.empty()) {
    free_slots_.push_back(slots_.size());
    slots_.emplace_back();
  }
  const std::uint64_t slot = free_slots_.back();
  free_slots_.pop_back();
  slots_[slot].done = std::move(submission.done);
  slots_[slot].room = submission.room;
  replica_->submit(slot, submission.call, now);
}

void CoreThread::report_roles() {
  const auth::Accounts& accounts = replica_->state().accounts();
  const bool has_changed =
      std::exchange(reported_accounts_, accounts.revision()) != accounts.revision();
  if (!has_changed || !role_hooks_.on_roles) return;
  etcdserverpb::AuthRoleListResponse list;
  if (accounts.read(etcdserverpb::AuthRoleListRequest(), list)) {
    role_hooks_.on_roles({list.roles().begin(), list.roles().end()});
  }
}

// Runs after the submissions of a step: a call may be submitted and abandoned within one.
void CoreThread::give_up_abandoned() {
  for (const Abandoned& call : std::exchange(abandoned_, {})) {
    barrier_.give_up(call.response);
    replica_->give_up(call.response);
    call.forgotten();
  }
}

void CoreThread::tick(Instant now) {
  const bool was_behind = replica_->stall().is_behind;
  if (links_ != nullptr) links_->report_pieces(*replica_);
  replica_->tick(now);
  // Streams end with `unhealthy`, because etcd's Go client then resumes its watches at another
  // member. After `no_leader` it would end them. The last tick of a stall ends the streams that
  // WatchSinks::open() has held back since the tick before.
  if (was_behind || replica_->stall().is_behind) watch_sinks_.close_all(api::Refusal::unhealthy);
  if (status_.is_cut_off) barrier_.raise();
  status_.report_changes(*replica_, notice_);
  check_directory(now);
  client_snapshots_.close_idle(now);
}

void CoreThread::update_marks() {
  if (replica_->raft().is_halted() && !std::exchange(knows_halt_, true)) {
    const raft::Term term = replica_->raft().term();
    store_thread_->run_soon([this, term] { return directory_.set(Mark::halted, term); });
  }
  if (!knows_removal_ && replica_->is_removed()) {
    knows_removal_ = true;
    store_thread_->run_soon([this] {
      const Result<void> marked = directory_.set(Mark::removed);
      // The notice comes last, since an operator who reads it may end the process at once.
      if (marked)
        notice_(
            "this member was removed from the cluster, and exits once the others have learned it");
      return marked;
    });
  }
  if (repairs_ && replica_->is_repaired()) {
    repairs_ = false;
    store_thread_->run_soon([this] { return directory_.clear(Mark::repairing); });
    notice_("this member has caught up and votes again");
  }
}

// A check in each sync would slow down every write. So a member goes on for a moment.
void CoreThread::check_directory(Instant now) {
  constexpr Duration kPause = std::chrono::milliseconds(250);
  if (now - directory_checked_at_ < kPause || is_checking_directory_.exchange(true)) return;
  directory_checked_at_ = now;
  store_thread_->run_soon([this] {
    is_checking_directory_ = false;
    return directory_check_();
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

void CoreThread::answer(replica::Output& output) {
  has_answered_ = has_answered_ || !output.answers.empty() || !output.deliveries.empty();
  for (const replica::Answer& answer : output.answers) {
    free_slots_.push_back(answer.id);
    Done done = std::exchange(slots_[answer.id].done, nullptr);
    if (is_encoded_apart(answer, std::exchange(slots_[answer.id].room, nullptr))) {
      answer_thread_->run_soon([done = std::move(done), reply = answer.reply] { done(reply); });
    } else {
      done(answer.reply);
    }
  }
  watch_sinks_.deliver(output.deliveries);
}

void CoreThread::carry_out_for_peers(replica::Output& output) {
  if (links_ != nullptr) links_->send(std::move(output.to_peers));
  for (replica::Output::Snapshot& snapshot : output.snapshots) {
    if (snapshot.to != 0) {
      links_->send_snapshot(std::move(snapshot), store_);
    } else {
      client_snapshots_.open(std::move(snapshot), store_);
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
      notice_(cleared.error().message);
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
  notice_("a snapshot of another member was installed");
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
  if (replica_->is_removed()) marked = directory_.set(Mark::removed);
  if (replica_->is_banished()) marked = directory_.mark_banished(error.message);
  if (!marked) notice_(marked.error().message);
  status_.is_ready = false;
  replica_->abandon(api::Refusal::timeout);
  carry_out(replica_->take_output());
  client_snapshots_.refuse_waiting();
  watch_sinks_.stop();
  tell_failure(error);
}

void CoreThread::tell_failure(const Error& error) {
  if (!failure_told_.exchange(true)) on_failure_(error);
}

}  // namespace conclave::server
