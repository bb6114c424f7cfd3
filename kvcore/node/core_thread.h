#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

#include "conclave/base/os/work_thread.h"
#include "conclave/node/catch_up_barrier.h"
#include "conclave/node/client_snapshots.h"
#include "conclave/node/core_queue.h"
#include "conclave/node/data_directory.h"
#include "conclave/node/member_status.h"
#include "conclave/node/node.h"
#include "conclave/node/node_threads.h"
#include "conclave/node/password_thread.h"
#include "conclave/node/peer_links.h"
#include "conclave/node/watch_sinks.h"
#include "conclave/replica/replica.h"
#include "conclave/replica/storage/disk_order.h"

namespace conclave::server {

// Drives the replica: takes requests and the reports of the disk threads from a bounded queue,
// passes it the time, and carries out its output. This happens on the core thread, or on the thread
// of a front that has attached. Only one thread at a time uses the replica.
class CoreThread final : public Node {
 public:
  struct Parts {
    std::unique_ptr<replica::Replica> replica;
    std::shared_ptr<lmdb::Store> store;
    std::unique_ptr<wal::Disk> disk;
    std::unique_ptr<wal::Log> log;
    Duration tick;
    std::size_t queue_length_max;
    DataDirectory directory;
    bool repairs;
    std::function<void(const std::string&)> notice;  // may be empty
    std::function<void(const std::string&)> news{};  // empty: `notice`
    PasswordThread::Options passwords{};
    Duration snapshot_idle_timeout{std::chrono::seconds(60)};
    RoleHooks role_hooks{};
  };

  CoreThread(Parts parts, OnFailure on_failure);
  ~CoreThread() override;

  // Makes the links to the other members. Call it once, before anything else. `others`: see
  // PeerLinks::start().
  Result<void> connect(transport::Options options, const replica::Membership& others);
  // Like connect(), but opens the peer port only once the cluster has a second member.
  void connect_later(transport::Options options);

  void begin_stop() override;
  void stop() override;
  void attach(Host host) override { queue_.attach(std::move(host)); }
  void take_input() override { queue_.take_input(); }
  std::chrono::steady_clock::time_point drive() override;
  void detach() override { queue_.detach(); }
  bool is_ready() const override { return status_.is_ready; }

  void submit(const api::AnyCall& call, Done done) override;
  void submit_in(api::ResponseRoom& room, const api::AnyCall& call, Done done) override;
  void snapshot(const api::Credentials* credentials,
                std::function<void(std::shared_ptr<SnapshotPieces>)> opened) override;
  void abandon(const google::protobuf::Message* response, std::function<void()> forgotten) override;
  void collect_metrics(std::function<void(std::string)> done) override;
  std::unique_ptr<WatchStream> open_watch(std::shared_ptr<WatchSink> sink) override {
    return watch_sinks_.open(std::move(sink));
  }
  bool needs_credentials() const override { return status_.needs_credentials; }
  front::Login login() const override { return status_.login; }
  bool has_leader() const override { return status_.has_leader; }
  bool is_cut_off() const override { return status_.is_cut_off; }
  bool is_learner() const override { return status_.is_learner; }
  std::string why_not_joined() const override { return status_.why_not_joined(); }

 private:
  // A call that the replica has not answered. Its index in slots_ is the id of its request.
  struct Slot {
    Done done;
    api::ResponseRoom* room = nullptr;
  };
  struct Abandoned {
    const google::protobuf::Message* response;
    std::function<void()> forgotten;
  };
  enum class Sync { none, done, replaced };

  bool post(CoreQueue::Event event) { return queue_.post(std::move(event)); }
  // False once the core has ended: the work is dropped.
  bool run_on_answer_thread(std::function<void()> work);

  void run();
  bool finished();
  Sync sync_here(const Host& host);
  void let_go();
  void step();
  void start_call(CoreQueue::Submission& submission, Instant now);
  void report_roles();
  void give_up_abandoned();
  void tick(Instant now);
  void check_directory(Instant now);
  void update_marks();
  void connect_if_due();
  std::size_t unanswered() const { return slots_.size() - free_slots_.size(); }
  bool has_several_calls() const { return unanswered() > 2 + replica_->waiting_for_turns(); }

  void carry_out(replica::Output output);
  void answer(replica::Output& output);
  void carry_out_for_peers(replica::Output& output);
  void write_log();
  void log_persisted(std::uint64_t number);
  void take_arrived(std::shared_ptr<ArrivedSnapshot> arrived);
  void end_arrival(std::function<Result<void>()> see_to_files);
  void discard_arrival();
  void exchange_stores_if_due();
  void finish_installation();
  void fail(const Error& error);
  void tell_failure(const Error& error);

  const Duration tick_;
  const OnFailure on_failure_;
  const std::function<void(const std::string&)> notice_;
  const std::function<void(const std::string&)> news_;
  const RoleHooks role_hooks_;
  CoreQueue queue_;
  MemberStatus status_;
  std::atomic<bool> failure_told_{false};

  // Only for the thread that drives the replica.
  std::unique_ptr<replica::Replica> replica_;
  WatchSinks watch_sinks_{queue_, *replica_};
  ClientSnapshots client_snapshots_;
  std::uint64_t reported_accounts_ = 0;  // the revision of the accounts at the last report_roles()
  CatchUpBarrier barrier_{[this](CoreQueue::Submission call) { queue_.submit(std::move(call)); },
                          [this] { return reported_accounts_; }};
  bool stopping_ = false;
  bool ignores_peers_ = false;  // messages from other members are ignored
  bool has_answered_ = false;   // in this drive(); watch events count
  CoreQueue::Work taken_;
  replica::DiskOrder disk_order_;
  std::vector<Abandoned> abandoned_;
  std::vector<Slot> slots_;
  std::vector<std::uint64_t> free_slots_;
  std::optional<Error> failure_;
  std::chrono::steady_clock::time_point next_tick_;
  std::chrono::steady_clock::time_point drain_until_;

  // The links to other members, and the snapshot received over them. The snapshot's store replaces
  // store_ once the log has been reset to the snapshot's position.
  std::unique_ptr<PeerLinks> links_;
  std::optional<transport::Options> later_links_;
  std::shared_ptr<ArrivedSnapshot> arrived_;
  bool repairs_ = false;
  bool knows_halt_ = replica_->raft().is_halted();
  bool knows_removal_ = false;  // the data directory records the removal

  const DataDirectory directory_;
  const std::function<Result<void>()> directory_check_ = directory_.presence_check();
  Instant directory_checked_at_{};
  std::atomic<bool> is_checking_directory_{false};
  std::shared_ptr<lmdb::Store> store_;
  std::unique_ptr<wal::Disk> disk_;
  std::unique_ptr<StoreThread> store_thread_;
  std::unique_ptr<LogThread> log_thread_;
  std::unique_ptr<WorkThread> answer_thread_;  // encodes long responses, reads snapshots
  std::unique_ptr<PasswordThread> password_thread_;
  std::mutex stop_mutex_;
  std::thread thread_;
};

}  // namespace conclave::server
