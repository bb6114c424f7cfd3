#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/client/core/channel.h"
#include "conclave/store/timer.h"

namespace conclave::client {

// Sends simultaneous transactions in one call, if the server has api/txn_batch.h. Each keeps its
// own deadline, answer and status. A transaction waits for others for a millisecond at most.
//
// Invariants:
// - Each transaction is settled once: it is answered, or else sent again alone because the server
//   does not know batches. `unanswered_` counts those that are not settled.
// - A batch has at most kBatchedTxnsMax transactions, because an answer's index is one byte.
//
// Threads: the executor's tasks. Destroying it cancels its transactions without a callback.
class TxnBatcher {
 public:
  struct Txn {
    std::string request;
    Instant deadline;
    Channel::UnaryDone done;  // empty once the transaction is answered
  };
  using SendAlone = std::function<void(Txn txn, std::string_view token)>;

  TxnBatcher(Executor& executor, Channel& channel, SendAlone send_alone)
      : executor_(executor), channel_(channel), send_alone_(std::move(send_alone)) {}

  // Call this before each transaction on a connected channel, with the number of the channel's
  // unanswered calls. Returns false if the transaction must be sent outside a batch.
  bool prepare(std::string_view request, std::string_view token, std::size_t open_calls);
  // Call this only right after prepare() has returned true.
  void add(Txn txn);
  // Sends the transactions that are waiting for more to join them.
  void send_next();
  bool is_unknown_to_server() const { return is_unknown_to_server_; }

 private:
  struct Batch {
    std::string token{};
    std::string request{};
    std::vector<Txn> txns{};
  };
  struct SentBatch : Batch {
    std::unique_ptr<Stream> stream{};
    Timer timer{};  // for the earliest deadline
  };
  using Sent = std::list<SentBatch>::iterator;

  void start(Batch unsent);
  void on_responses(Batch& batch, std::string_view bytes);
  void on_closed(Sent batch, const CallStatus& status);
  void expire(Sent batch);
  void answer(Txn& txn, CallStatus status, std::string_view reply = {});
  void count_settled();

  Executor& executor_;
  Channel& channel_;
  SendAlone send_alone_;
  bool is_served_ = false;  // the server has accepted an empty batch
  bool is_unknown_to_server_ = false;
  Instant probe_at_ = Instant::min();
  Batch next_;
  Timer linger_timer_;  // sends `next_`
  std::list<SentBatch> sent_;
  std::size_t unanswered_ = 0;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace conclave::client
