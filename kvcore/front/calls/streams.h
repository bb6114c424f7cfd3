#pragma once

#include <functional>
#include <memory>

#include "conclave/front/grpc/grpc_call.h"

// These functions create the calls that UnaryCall does not handle. See each call's source file.
namespace conclave::front {

std::shared_ptr<GrpcCall> make_health_check_call(std::shared_ptr<Calls> calls, const Fields& head);
std::shared_ptr<GrpcCall> make_health_watch_call(std::shared_ptr<Calls> calls, const Fields& head);
std::shared_ptr<GrpcCall> make_keep_alive_call(std::shared_ptr<Calls> calls, const Fields& head);
std::shared_ptr<GrpcCall> make_observe_call(std::shared_ptr<Calls> calls, const Fields& head);
std::shared_ptr<GrpcCall> make_range_stream_call(std::shared_ptr<Calls> calls, const Fields& head);
std::shared_ptr<GrpcCall> make_snapshot_call(std::shared_ptr<Calls> calls, const Fields& head);
std::shared_ptr<GrpcCall> make_watch_call(std::shared_ptr<Calls> calls, const Fields& head);

using OpenTxn = std::function<std::shared_ptr<GrpcCall>(const Fields& head)>;
std::shared_ptr<GrpcCall> make_txn_stream_call(const std::shared_ptr<Calls>& calls,
                                               const Fields& head, OpenTxn open_txn);
std::shared_ptr<GrpcCall> make_txn_batch_call(const std::shared_ptr<Calls>& calls,
                                              const Fields& head, OpenTxn open_txn);

}  // namespace conclave::front
