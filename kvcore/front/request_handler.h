#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "conclave/api/calls.h"
#include "conclave/api/errors.h"
#include "conclave/api/outcome.h"
#include "conclave/api/response_room.h"
#include "conclave/api/watch_message.h"
#include "conclave/base/result.h"

namespace conclave::front {

// The receiving end of one watch stream: it gets the responses for all watchers of the stream.
class WatchSink {
 public:
  virtual ~WatchSink() = default;

  // Called on the thread that drives the node: must not block and must not call back into the
  // stream. The order of the calls is the order on the wire. After a batch with messages, no
  // further messages come before WatchStream::acknowledge(). So a client that does not read fills
  // no memory: it gets fewer and larger responses, or falls back to catching up from the store.
  virtual void deliver(api::WatchBatch batch) = 0;

  // The server has ended the stream; nothing is delivered after this.
  virtual void close(api::Refusal reason) = 0;

  // The credentials that the client has sent; null if there are none. Every call returns the same.
  virtual const api::Credentials* credentials() const { return nullptr; }
  // Where a long response may grow until it is delivered; null: it does not count.
  virtual std::shared_ptr<api::ResponseRoom> room() const { return nullptr; }
};

// The requests of one watch stream. Calls may come from any thread; the thread that drives the node
// carries them out in order. Destroying the object cancels all watchers of the stream. A delivery
// may still be under way after that, so the sink is held by a shared_ptr.
class WatchStream {
 public:
  virtual ~WatchStream() = default;

  // The next three functions queue a request, and WatchBatch::requests_taken reports how many the
  // node has dequeued. The caller must limit the backlog, so that a client cannot exhaust memory.
  virtual void create(etcdserverpb::WatchCreateRequest request) = 0;
  virtual void cancel(std::int64_t watch_id) = 0;
  virtual void request_progress() = 0;

  // Call it when all delivered messages are sent to the client.
  virtual void acknowledge() = 0;
};

// A snapshot on its way to a client, piece by piece. Destroying the object ends the snapshot.
class SnapshotPieces {
 public:
  using Piece = Result<std::optional<std::string>>;  // nothing: there are no more pieces

  virtual ~SnapshotPieces() = default;

  // Reads the next piece on a thread that may wait for the disk, and calls `done` there. One call
  // at a time.
  virtual void next(std::function<void(Piece)> done) = 0;
};

// Whether the cluster has authentication on. A member that is starting may not know yet.
enum class Login { unknown, off, on };

// The interface between the node and the fronts that clients talk to. Unary calls are submitted as
// api::AnyCall, whose list says what each does; watches and snapshots are streams.
//
// Threads: calls may come from any thread; none blocks. `done` runs once, mostly on the thread that
// drives the node: it must not block and must not destroy the handler. Request and response must
// stay alive and untouched until then.
//
// Errors: `done` gets the outcome to send to the client. A proposed request fails with
// Refusal::timeout or leader_changed if this node can no longer learn its outcome.
class RequestHandler {
 public:
  using Done = std::function<void(api::Outcome)>;

  virtual ~RequestHandler() = default;

  virtual void submit(const api::AnyCall& call, Done done) = 0;
  // The same for a call whose response has to find room, which lives until `done`.
  virtual void submit_in(api::ResponseRoom& /*room*/, const api::AnyCall& call, Done done) {
    submit(call, std::move(done));
  }
  // Whether the handler asks that room before the response of a read grows. If not, the front lets
  // a connection have fewer reads under way.
  virtual bool asks_for_room() const { return true; }

  // Takes a snapshot of the present state, for a client that api::SnapshotRightCall has allowed to
  // read it. `opened` runs once, with null if the node stops.
  virtual void snapshot(const api::Credentials* credentials,
                        std::function<void(std::shared_ptr<SnapshotPieces>)> opened) = 0;

  // Tells the handler that the client no longer waits for the call with this response. The handler
  // may end the call early, with any refusal. `forgotten` runs once, when the handler no longer
  // uses `response`; the call must be kept alive until then.
  virtual void abandon(const google::protobuf::Message* response, std::function<void()> forgotten) {
    static_cast<void>(response);
    forgotten();
  }

  // Writes the handler's metrics in the text format of Prometheus. `done` runs on any thread, once.
  virtual void collect_metrics(std::function<void(std::string)> done) { done(""); }

  virtual std::unique_ptr<WatchStream> open_watch(std::shared_ptr<WatchSink> sink) = 0;

  // Whether authentication is on, or may be. If not, a call needs no credentials.
  virtual bool needs_credentials() const { return false; }
  virtual Login login() const { return Login::off; }

  // has_leader(): whether this member knows a leader, or has only just started and looks for its
  // first one. is_cut_off(): whether it has known none for three election timeouts, so that its
  // watches receive nothing.
  virtual bool has_leader() const { return true; }
  virtual bool is_cut_off() const { return false; }
  // Whether this member is a learner, which refuses nearly all calls.
  virtual bool is_learner() const { return false; }
  // Why this member, since its start, has not become able to take the place of another one; empty
  // once it has. Until then it may refuse even reads of its own store with Refusal::no_leader.
  virtual std::string why_not_joined() const { return ""; }
};

}  // namespace conclave::front
