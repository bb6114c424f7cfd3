#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "conclave/front/calls/streams.h"
#include "conclave/front/grpc/grpc_call.h"

namespace conclave::front {

// The base class of a call whose messages contain transactions. It runs each transaction as an
// internal unary call, so the permissions, limits and metrics of KV/Txn apply.
class TxnCarrier : public GrpcCall, private Exchange::Carrier {
 protected:
  TxnCarrier(const std::shared_ptr<Calls>& calls, const Fields& head, Kind kind, OpenTxn open_txn)
      : GrpcCall(calls, head, kind),
        head_(head),
        connection_(calls->client),
        certificate_name_(calls->certificate_name),
        open_txn_(std::move(open_txn)) {}

  // Starts an internal call for `request`. Sets `txn` first, because the call may respond at once.
  void carry(std::shared_ptr<GrpcCall>& txn, std::string_view request) {
    calls().client = connection_;
    calls().certificate_name = certificate_name_;
    txn = open_txn_(head_);
    txn->carrier_ = this;
    txn->on_begin();
    txn->on_body(frame_head(request.size()).append(request));
    txn->on_end();
  }

  const Fields head_;

 private:
  void on_consumed(Exchange&, std::size_t) final {}

  const std::shared_ptr<Client> connection_;
  const std::string certificate_name_;
  const OpenTxn open_txn_;
};

}  // namespace conclave::front
