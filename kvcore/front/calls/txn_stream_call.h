#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "conclave/front/grpc/grpc_call.h"

namespace conclave::front {

// Serves api/txn_stream.h. It is the carrier of one unary call at a time, so rights, limits and
// metrics are those of KV/Txn.
class TxnStreamCall final : public GrpcCall, private Exchange::Carrier {
 public:
  using OpenTxn = std::function<std::shared_ptr<GrpcCall>(const Fields& head)>;

  TxnStreamCall(const std::shared_ptr<Calls>& calls, const Fields& head, OpenTxn open_txn);

  // A transaction that has begun is answered first.
  void give_up(api::Refusal reason) override;

 private:
  void on_open() override;
  void on_message(std::string_view message) override;
  void on_last_message() override { end({}); }
  void on_drained() override;
  void on_over() override { close_txn(); }
  // HAProxy passes a reset on in place of the status, which would turn a refusal into an unknown
  // outcome. The client closes the stream when it has the status.
  bool stops_its_request() const override { return false; }

  // Called by the transaction's call.
  void on_consumed(Exchange&, std::size_t) override {}
  void on_answer(Exchange& txn, std::span<const HeaderField> fields, bool has_body) override;
  void on_more(Exchange& txn, std::size_t bytes) override;

  void close_txn();

  const Fields head_;
  const std::shared_ptr<Client> connection_;
  const std::string certificate_name_;
  const OpenTxn open_txn_;
  std::shared_ptr<GrpcCall> txn_;   // until its response has left
  std::optional<GrpcStatus> last_;  // ends the stream once txn_ is answered
};

}  // namespace conclave::front
