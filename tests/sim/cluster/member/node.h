#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "conclave/replica/replica.h"
#include "conclave/replica/storage/disk_order.h"
#include "conclave/wal/log.h"

#include "tests/sim/cluster/drifting_clock.h"
#include "tests/sim/cluster/ledger.h"
#include "tests/sim/cluster/network.h"
#include "tests/sim/cluster/plan.h"
#include "tests/sim/cluster/trace.h"
#include "tests/support/call_of.h"
#include "tests/support/simulated/memory_storage.h"
#include "tests/support/simulated/sim_world.h"
#include "tests/support/simulated/simulated_disk.h"

namespace conclave::sim {

class SimNode;

// How a process that was told to stop came to its end.
struct DrainEnd {
  raft::NodeId node = 0;
  bool in_time = false;        // there was nothing more to do
  std::uint64_t unknown = 0;   // answers that left the outcome unknown
  std::size_t unanswered = 0;  // calls that went without an answer
  Duration took{};
};

// Everything that the members of a run share.
struct Site {
  World& world;
  Trace& trace;
  const Plan& plan;
  SimNetwork& network;
  Ledger& ledger;
  std::function<SimNode*(raft::NodeId)> find;
  std::function<void(raft::NodeId)> process_started;
  std::function<void(raft::NodeId)> process_ended;
  std::function<void(const DrainEnd&)> drained;
  // Called for each renewal. The member keeps the returned object until it has answered the
  // renewal, or never will.
  std::function<std::shared_ptr<void>(std::int64_t lease)> renewal_asked;
  // Called after each step that leaves a member in the middle of an entry.
  std::function<void(SimNode&)> amid_entry{};
};

// Gets the refusal, or the response if there is none.
template <class Response>
using Done = std::function<void(std::optional<api::Refusal>, const Response&)>;

// One member as a process on a machine: the replica, its real log on a simulated disk, and its
// store in memory, driven as the server drives them. Log writes and store commits are jobs that
// take time and end out of step with each other. When the machine dies, a job is cut short at any
// point.
//
// Lifetime: it must outlive the world's events. Callbacks of calls do not run once the process is
// gone.
class SimNode {
 public:
  enum class State { stopped, running, paused };
  struct Identity {
    raft::NodeId id = 0;
    std::vector<replica::Member> initial_members;  // of a new cluster
    bool joins = false;
  };
  static constexpr Duration kTick = std::chrono::milliseconds(100);
  static constexpr int kElectionTicks = 10;
  static constexpr std::uint64_t kClusterId = 11;

  SimNode(Site& site, Identity identity);

  // The process. start() may fail, for lack of space say, and then tries again by itself.
  void start();
  void kill();
  void power_cut();
  // What SIGTERM does: the member finishes the calls under way, hands leadership over, ends, and
  // starts again after a while.
  void drain();
  bool drains() const { return drain_.has_value(); }
  // Whether the process of this life has finished its drain so soon that it gave up nothing.
  bool drained_quickly(std::uint64_t life) const { return quickly_drained_life_ == life; }
  raft::Index installed_index() const { return durable_.installed; }
  // If its links break, too, messages that arrive meanwhile are lost; otherwise they wait.
  void pause(bool links_break = false);
  void resume();
  State state() const { return state_; }
  bool is_running() const { return state_ == State::running; }
  bool removed() const { return removed_; }

  // The machine.
  DriftingClock& clock() { return clock_; }
  void jump_clock(Duration ahead);
  Duration jumped() const { return jumped_; }
  void set_disk_slowness(Duration job_max) { slow_job_max_ = job_max; }
  // The log waits for a slow disk.
  bool writes_slowly() const { return log_busy_ && (log_slow_ || log_job_hangs_); }
  // Meanwhile no job of the store ends. Checked: a leader then begins to hand over.
  void hang_store(bool hangs);
  // Meanwhile no job of the log ends. Checked: a member that falls behind ends its watch streams.
  void hang_log(bool hangs);
  void fail_next_sync();
  void fill_disk();
  void free_disk();
  // Flips one bit anywhere in the log of a stopped node.
  void damage_log();
  void wipe();
  // The stopped node finds its data directory empty. Until it has decided to found or to recover,
  // the volume can come back, as a disk does that was only not mounted.
  void lose_volume();
  void bring_volume_back();
  // The node's answer to a peer that has no data; nothing if no process answers.
  std::optional<replica::ClusterDescription> describe() const;
  // Removes parts of a stopped node's data. It keeps its identity.
  struct Parts {
    bool log = false;
    bool store = false;
  };
  void lose_parts(Parts parts);
  // Copies the store, and starts a second replica with this member's identity on the copy.
  std::unique_ptr<replica::Replica> clone_into(test::MemoryStorage& storage);
  // The level of the program, from the next start on.
  void set_level(Level level) { level_ = level; }
  Level level() const { return level_; }
  // The member was removed from the cluster, and its machine is switched off.
  void decommission();
  bool is_damaged() const {
    return damaged_ || lacks_parts_ || repairing_ || wiped_ || lacks_volume_;
  }
  // Nothing is wrong with the member.
  bool is_well() const {
    return is_running() && !drain_ && !is_damaged() && !disk_trouble_ && !store_hangs_ &&
           !log_hangs_ && slow_job_max_ == Duration(0);
  }
  bool wiped() const { return wiped_; }

  // The network.
  void receive(raft::NodeId from, std::uint64_t data_incarnation, const std::string& bytes);
  void peer_unreachable(raft::NodeId peer);
  void peer_gone(raft::NodeId peer);
  void peer_greeted(raft::NodeId peer, Level level);
  void peer_parted(raft::NodeId peer);
  void piece_arrived(raft::NodeId from) {
    post([this, from] { replica_->piece_arrived(from); });
  }
  void hide_pieces(raft::NodeId peer) {
    post([this, peer] { replica_->hide_pieces(peer); });
  }
  // A snapshot's stream begins. False: another one is under way.
  bool begin_snapshot(std::uint64_t stream);
  bool add_snapshot_piece(std::uint64_t stream, const std::string& bytes);
  bool end_snapshot(std::uint64_t stream, std::uint64_t data_incarnation);

  // The default credentials of clients. They matter only while authentication is on.
  static api::Credentials as_root() { return {"", "root"}; }
  // Submits a client's request. If the process is gone, there is no response. Returns a function
  // that the client calls when it stops waiting.
  template <class Request, class Response>
  std::function<void()> call(Request request, Done<Response> done,
                             api::Credentials credentials = as_root()) {
    const auto ticket = std::make_shared<Ticket<Request, Response>>();
    if constexpr (std::is_same_v<Request, etcdserverpb::LeaseKeepAliveRequest>) {
      ticket->renewal = site_.renewal_asked(request.id());
    }
    ticket->request = std::move(request);
    ticket->done = std::move(done);
    ticket->credentials = std::move(credentials);
    // A process that is about to exit refuses the request, so the client knows it had no effect.
    if (drain_ && drain_->ends) {
      ticket->finish(api::Refusal::no_leader);
      return [] {};
    }
    post([this, ticket] {
      const replica::RequestId id = next_request_++;
      tickets_[id] = ticket;
      const api::AnyCall call =
          test::call_of(ticket->request, ticket->response, &ticket->credentials);
      replica_->submit(id, call, local_now());
    });
    return [this, waiting = std::weak_ptr(ticket)] {
      post([this, waiting] {
        if (const auto still = waiting.lock()) replica_->give_up(&still->response);
      });
    };
  }
  struct StreamSink {
    std::function<void(const etcdserverpb::WatchResponse&)> message;
    std::function<void()> closed;  // the process is gone, or the member is stalled
  };
  watch::StreamId open_stream(StreamSink sink);
  void create_watch(watch::StreamId stream, etcdserverpb::WatchCreateRequest request);
  void cancel_watch(watch::StreamId stream, std::int64_t watch_id);
  void request_progress(watch::StreamId stream);
  void close_stream(watch::StreamId stream);

  raft::NodeId id() const { return identity_.id; }
  std::uint64_t data_incarnation() const { return data_incarnation_; }
  // Null unless there is a process.
  const replica::Replica* replica() const { return replica_.get(); }
  bool leads() const {
    return replica_ != nullptr && replica_->raft().role() == raft::Role::leader;
  }
  bool has_durable(raft::Index index, raft::Term term) const;
  std::uint64_t lives() const { return life_; }

 private:
  static constexpr raft::Index kNothing = ~raft::Index{0};
  struct AnyTicket {
    virtual ~AnyTicket() = default;
    virtual void finish(std::optional<api::Refusal> refusal) = 0;
  };
  template <class Request, class Response>
  struct Ticket final : AnyTicket {
    Request request;
    Response response;
    api::Credentials credentials;
    Done<Response> done;
    std::shared_ptr<void> renewal;
    void finish(std::optional<api::Refusal> refusal) override { done(refusal, response); }
  };
  using Event = std::function<void()>;

  // node.cc: the core
  Instant local_now() const { return clock_.at(site_.world.now()); }
  Instant steady_now() const { return local_now() - jumped_; }
  void post(Event event);
  void wake();
  void step();
  void plan_step(Duration delay);
  void plan_next_step();
  void adapt_to_release(replica::PeerContent& content) const;
  void carry_out(replica::Output output);
  void fail(const Error& error, bool expected);
  void end_process();
  void close_streams();

  // node_drain.cc
  struct Drain {
    Instant began;        // true time
    bool served = false;  // no caller waits any more: other members are ignored
    bool ends = false;    // only the disks have work left
    std::uint64_t unknown = 0;
  };
  bool drained();
  void end_drained();
  void finish_drain();

  // node_start.cc: what a start finds
  replica::Options replica_options();
  wal::Options log_options() const;
  void open(wal::Recovered recovered, bool builds_store);
  Result<void> build_store(const wal::Recovered& recovered);
  void repair_lost_parts();
  Result<void> settle_log(wal::Recovered& recovered);
  bool lost_nothing(const wal::Recovered& recovered) const;
  void note_recovered(const wal::Recovered& recovered);
  void set_aside();
  void retry_start(const Error& error);

  // node_empty.cc
  replica::EmptyMember as_empty_member() const;
  void ask_peers();
  void recover_again_if_refused_by(const SimNode& peer);
  void begin_on_new_volume(const replica::EmptyStart& decision);

  // node_disks.cc: the log and store threads
  void begin_log_job();
  void finish_log_job();
  Result<void> do_log_job();
  void exchange_stores(const raft::LogPosition& position);
  void note_durable(const replica::Output::LogWrite& write);
  void begin_store_job();
  void finish_store_job();
  void check_hung_leader();
  void check_stale_watches();
  void cut_jobs_short();
  Duration job_time();
  void run_later(Duration delay, Event job);  // held while the process is paused

  // node_slices.cc
  void disturb_entry();
  void check_saved_snapshot(replica::Output::Snapshot snapshot);
  std::map<raft::Index, std::uint64_t> saved_digests_;

  // node_snapshots.cc
  struct Outgoing;
  void send_snapshot(replica::Output::Snapshot snapshot);
  void send_piece(const std::shared_ptr<Outgoing>& outgoing);
  void end_outgoing(const std::shared_ptr<Outgoing>& outgoing, bool sent);

  Site& site_;
  Identity identity_;
  Random random_;
  DriftingClock clock_;
  Duration jumped_{};
  State state_ = State::stopped;
  bool links_broken_ = false;  // while paused
  std::uint64_t life_ = 0;     // increases with every start and end of a process
  bool removed_ = false;

  // On disk.
  std::unique_ptr<test::SimulatedDisk> disk_;
  std::shared_ptr<test::MemoryStorage> storage_;
  std::uint64_t data_incarnation_ = 0;
  bool installing_ = false;  // the store is that of a snapshot, and the log may not have followed
  bool repairing_ = false;
  bool damaged_ = false;      // and that was not noticed yet
  bool lacks_parts_ = false;  // the same
  bool has_identity_ = false;
  bool has_founding_log_ = !identity_.joins;
  Level level_ = site_.plan.first_level;
  bool wiped_ = false;
  bool lacks_volume_ = site_.plan.has(Fault::lost_volume);  // so does a member that is new
  bool asks_peers_ = false;    // a process waits without a replica; the state is `stopped`
  bool disk_trouble_ = false;  // the run has broken the disk on purpose
  Duration slow_job_max_{};
  bool store_hangs_ = false;
  bool log_hangs_ = false;
  std::optional<std::uint64_t> quickly_drained_life_;
  // The part of the log that is surely synced: the terms of its entries from index 0 on, and the
  // hard state.
  struct Durable {
    std::vector<raft::Term> terms;
    raft::Index installed = 0;  // up to this index as a snapshot
    bool has(raft::Index index, raft::Term term) const {
      return index <= installed || (index < terms.size() && terms[index] == term);
    }
  };
  Durable durable_;
  raft::HardState durable_hard_state_;
  Durable lost_;  // durable_ at the time of the damage, until the vote is back
  raft::Index perhaps_overwritten_ = kNothing;  // from this index on, by a job that was cut short

  // The process.
  std::unique_ptr<wal::Log> log_;
  std::unique_ptr<replica::Replica> replica_;
  std::shared_ptr<test::MemoryStorage> old_storage_;  // until the replica does not use it any more
  raft::Index seen_ = 0;
  std::vector<Event> events_;
  std::optional<Instant> next_step_;  // true time
  std::uint64_t timer_ = 0;
  std::optional<Drain> drain_;
  Instant next_tick_{};  // by the clock that does not jump
  replica::RequestId next_request_ = 1;
  std::map<replica::RequestId, std::shared_ptr<AnyTicket>> tickets_;
  watch::StreamId next_stream_ = 1;
  std::map<watch::StreamId, StreamSink> sinks_;

  replica::DiskOrder disk_order_;
  std::vector<replica::Output::LogWrite> log_queue_;
  std::vector<replica::Output::LogWrite> log_job_;
  std::optional<raft::Index> release_;
  bool log_busy_ = false;
  bool log_slow_ = false;
  bool log_job_hangs_ = false;
  std::shared_ptr<const mvcc::Batch> store_job_;
  std::optional<raft::LogPosition> exchange_;  // of the stores, to install a snapshot
  bool store_busy_ = false;
  bool store_job_hangs_ = false;
  int ticks_as_hung_leader_ = 0;
  int ticks_behind_ = 0;
  raft::Index applied_at_tick_ = 0;
  bool defragmentation_ = false;
  std::vector<Event> held_jobs_;  // ended while the process was paused

  // A snapshot on its way in.
  std::uint64_t incoming_ = 0;
  Instant incoming_heard_{};
  std::shared_ptr<test::MemoryStorage> incoming_storage_;
  std::unique_ptr<replica::SnapshotReader> incoming_reader_;
  std::shared_ptr<test::MemoryStorage> arrived_storage_;
};

}  // namespace conclave::sim
