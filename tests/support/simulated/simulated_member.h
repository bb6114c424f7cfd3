#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "conclave/replica/replica.h"
#include "conclave/wal/log.h"

#include "tests/support/call_of.h"

namespace conclave::test {

// A request and its result.
template <class Request, class Response>
struct Ticket {
  Request request;
  Response response;
  bool answered = false;
  std::optional<api::Refusal> refusal;

  bool acknowledged() const { return answered && !refusal; }
};

// One member on virtual time and without threads: the replica, and its real log on any Disk and any
// Storage. step() does the work of the server's disk threads, in the same order. That work can be
// held back. The hash of the password "x" is "hash of x", and every token begins with "token".
//
// Lifetime: disk and storage must outlive it. Destroying it simulates a crash: nothing is flushed.
class SimulatedMember {
 public:
  struct Setup {
    std::uint64_t seed = 1;
    std::string log_directory = "member/log";
    Instant start{std::chrono::hours(1)};
    wal::Options log;
    std::function<void(replica::Options&)> adjust;  // may be empty
  };
  static Result<std::unique_ptr<SimulatedMember>> start(wal::Disk& disk, mvcc::Storage& storage,
                                                        Setup setup);

  template <class Request, class Response>
  std::shared_ptr<Ticket<Request, Response>> submit(Request request) {
    auto ticket = std::make_shared<Ticket<Request, Response>>();
    ticket->request = std::move(request);
    const replica::RequestId id = next_id_++;
    waiting_[id] = [ticket](std::optional<api::Refusal> refusal) {
      ticket->answered = true;
      ticket->refusal = refusal;
    };
    const api::AnyCall call = call_of(ticket->request, ticket->response, credentials_);
    replica_->submit(id, call, now_);
    return ticket;
  }
  // Calls submit() and then steps until the answer comes, for ten seconds of virtual time at most.
  template <class Request, class Response>
  std::shared_ptr<Ticket<Request, Response>> call(Request request) {
    auto ticket = submit<Request, Response>(std::move(request));
    for (int ticks = 0; !ticket->answered && ticks < 100 && step(); ++ticks) {
      if (!ticket->answered && !advance(std::chrono::milliseconds(100))) break;
    }
    return ticket;
  }
  std::shared_ptr<Ticket<etcdserverpb::PutRequest, etcdserverpb::PutResponse>> put(
      const std::string& key, const std::string& value, std::int64_t lease = 0);
  // The value of a key; empty if it is absent.
  std::string get(const std::string& key);

  // Does all work that waits only for the disks. After an error the member has failed for good:
  // destroy it.
  Result<void> step();
  // Advances the time tick by tick, with a step after each.
  Result<void> advance(Duration duration);

  // Sets the credentials of all later calls; null: nobody has logged in. They must live until then.
  void call_as(const api::Credentials* credentials) { credentials_ = credentials; }

  // While held, writes to the log (or the store) wait.
  void hold_log(bool held) { log_held_ = held; }
  void hold_store(bool held) { store_held_ = held; }

  replica::Replica& replica() { return *replica_; }
  const replica::StateMachine& state() const { return replica_->state(); }
  Instant now() const { return now_; }
  const std::vector<watch::Delivery>& deliveries() const { return deliveries_; }
  void clear_deliveries() { deliveries_.clear(); }
  int batches_committed() const { return batches_committed_; }
  // The number of snapshots that the replica has released for reading from the store.
  std::size_t snapshots_handed_out() const { return snapshots_handed_out_; }

 private:
  SimulatedMember(mvcc::Storage& storage, Duration tick, Instant start)
      : storage_(storage), tick_(tick), now_(start), next_tick_(start + tick) {}

  void keep(replica::Output output);
  Result<void> write_log();
  Result<void> write_store();

  mvcc::Storage& storage_;
  const Duration tick_;
  Instant now_;
  Instant next_tick_;
  std::unique_ptr<wal::Log> log_;
  std::unique_ptr<replica::Replica> replica_;
  replica::RequestId next_id_ = 1;
  std::map<replica::RequestId, std::function<void(std::optional<api::Refusal>)>> waiting_;
  const api::Credentials* credentials_ = nullptr;
  std::vector<replica::Output::PasswordJob> password_jobs_;
  bool log_held_ = false;
  bool store_held_ = false;
  std::vector<replica::Output::LogWrite> log_writes_;
  std::optional<raft::Index> release_;
  bool defragmentation_ = false;
  std::shared_ptr<const mvcc::Batch> batch_;
  std::vector<watch::Delivery> deliveries_;
  int batches_committed_ = 0;
  std::size_t snapshots_handed_out_ = 0;
};

}  // namespace conclave::test
