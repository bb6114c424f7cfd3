#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <thread>
#include <unordered_map>
#include <vector>

#include "conclave/base/os/work_thread.h"
#include "conclave/node/data_directory.h"
#include "conclave/node/directory_check.h"
#include "conclave/node/node.h"
#include "conclave/node/node_threads.h"
#include "conclave/node/password_thread.h"
#include "conclave/node/peer_links.h"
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
    PasswordThread::Options passwords{};
    Duration snapshot_idle_timeout{std::chrono::seconds(60)};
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
  void attach(Host host) override;
  void take_input() override;
  std::chrono::steady_clock::time_point drive() override;
  void detach() override;
  bool is_ready() const override { return ready_.load(std::memory_order_acquire); }

  void submit(const api::AnyCall& call, Done done) override;
  void submit_in(api::ResponseRoom& room, const api::AnyCall& call, Done done) override;
  void snapshot(const api::Credentials* credentials,
                std::function<void(std::shared_ptr<SnapshotPieces>)> opened) override;
  void abandon(const google::protobuf::Message* response, std::function<void()> forgotten) override;
  void collect_metrics(std::function<void(std::string)> done) override;
  std::unique_ptr<WatchStream> open_watch(std::shared_ptr<WatchSink> sink) override;
  bool needs_credentials() const override {
    return needs_credentials_.load(std::memory_order_acquire);
  }
  bool has_leader() const override { return has_leader_.load(std::memory_order_acquire); }
  bool is_cut_off() const override { return is_cut_off_.load(std::memory_order_acquire); }
  bool is_learner() const override { return is_learner_.load(std::memory_order_acquire); }

 private:
  class Stream;
  class Pieces;
  struct Submission {
    api::AnyCall call;
    Done done;
    api::ResponseRoom* room;  // may be null
  };
  struct Abandoned {
    const google::protobuf::Message* response;
    std::function<void()> forgotten;
  };
  using Event = std::function<void()>;

  bool post(Event event);  // false once the core is closed: the event is dropped

  void wake_driver();             // mutex_ must be held
  void lend_inbox(bool is_lent);  // the same

  void enqueue(Submission submission);
  void give_up_abandoned();
  void run();
  void wait_for_work();
  void step();
  enum class Sync { none, done, replaced };
  Sync sync_here(const Host& host);
  bool has_several_calls() const { return unanswered_ > 2 + replica_->waiting_for_turns(); }
  void await_host(std::unique_lock<std::mutex>& lock);
  void let_go();
  void carry_out(replica::Output output);
  void answer(replica::Output& output);
  Done take_done(const replica::Answer& answer);
  void carry_out_for_peers(replica::Output& output);
  void write_log();
  void exchange_stores_if_due();
  void connect_if_due();
  void take_arrived(std::shared_ptr<ArrivedSnapshot> arrived);
  void discard_arrival();
  void end_arrival(std::function<Result<void>()> see_to_files);
  void log_persisted(std::uint64_t number);
  void finish_installation();
  void open_pieces(replica::Output::Snapshot snapshot);
  void close_pieces(std::uint64_t number);
  void close_idle_snapshots(Instant now);
  void refuse_snapshots();  // refuses the calls that wait for a snapshot
  bool run_on_answer_thread(
      std::function<void()> work);  // false once the core has ended: the work is dropped
  void notice(const std::string& text) const;
  void fail(const Error& error);
  void tell_failure(const Error& error);
  bool finished();
  void note_leader(Instant now);
  void note_space();
  void check_directory(Instant now);
  void note_stall();
  void close_streams(api::Refusal reason);

  const Duration tick_;
  const std::size_t queue_length_max_;
  const OnFailure on_failure_;

  // Protected by mutex_.
  std::mutex mutex_;
  std::condition_variable changed_;
  std::vector<Submission> submissions_;
  std::vector<Event> events_;
  bool closed_ = false;          // posts and submissions are refused
  bool ending_ = false;          // no thread may attach any more
  bool driven_ = false;          // a thread is using the replica
  int attaching_ = 0;            // threads that wait until it is free
  std::uint64_t sync_here_ = 0;  // number of the driving thread's current sync; 0: none
  std::uint64_t syncs_here_ = 0;
  std::shared_ptr<const Host> host_;         // the front whose thread has attached
  std::thread::id attached_;                 // none: the core thread drives
  std::shared_ptr<transport::Inbox> inbox_;  // of the links; lent to host_ while there are both
  std::chrono::steady_clock::time_point next_step_{};
  std::uint64_t next_stream_ = 1;

  std::atomic<bool> ready_{false};
  std::atomic<bool> needs_credentials_{false};
  std::atomic<bool> has_leader_{true};
  std::atomic<bool> is_cut_off_{false};
  std::atomic<bool> is_learner_{false};
  std::atomic<bool> failure_told_{false};

  // Only for the thread that drives the replica. The id of a request is the index of its slot in
  // slots_; slots are reused.
  std::unique_ptr<replica::Replica> replica_;
  bool stopping_ = false;
  bool ignores_peers_ = false;  // messages from other members are ignored
  bool is_short_of_space_ = false;
  replica::Stall stall_;
  raft::NodeId last_leader_ = 0;
  std::uint64_t leader_changes_ = 0;
  Duration without_leader_{};
  Instant looked_for_leader_{};
  std::size_t unanswered_ = 0;
  bool has_answered_ = false;  // in this drive(); watch events count
  std::vector<Submission> taken_submissions_;
  std::vector<Event> taken_events_;
  replica::DiskOrder disk_order_;
  std::vector<Abandoned> abandoned_;
  std::vector<Done> slots_;
  std::vector<api::ResponseRoom*> rooms_;  // of the slots
  std::vector<std::uint64_t> free_slots_;
  std::unordered_map<watch::StreamId, std::shared_ptr<WatchSink>> sinks_;
  std::optional<Error> failure_;
  std::chrono::steady_clock::time_point next_tick_;
  std::chrono::steady_clock::time_point drain_until_;

  // The links to other members, and the snapshot received over them. The snapshot's store replaces
  // store_ once the log has been reset to the snapshot's position.
  std::unique_ptr<PeerLinks> links_;
  std::optional<transport::Options> later_links_;
  std::shared_ptr<ArrivedSnapshot> arrived_;
  bool repairs_ = false;
  bool knows_removal_ = false;  // the data directory records the removal
  std::map<std::uint64_t, std::function<void(std::shared_ptr<SnapshotPieces>)>> snapshot_calls_;
  std::map<std::uint64_t, std::weak_ptr<Pieces>> open_pieces_;

  const DataDirectory directory_;
  const DirectoryCheck directory_check_{directory_};
  Instant directory_checked_at_{};
  std::atomic<bool> is_checking_directory_{false};
  const Duration snapshot_idle_timeout_;
  const std::function<void(const std::string&)> notice_;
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
