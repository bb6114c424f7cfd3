#pragma once

#include <chrono>
#include <functional>

#include "conclave/transport/context.h"
#include "conclave/transport/direct/direct_failures.h"
#include "conclave/transport/peer.grpc.pb.h"

namespace conclave::transport {

class IncomingLink;

// The objects that all incoming calls of peers share. Used only on the loop's thread.
struct Reception : Context {
  explicit Reception(const Context& context) : Context(context) {}

  std::function<LinkCheck(const IncomingLink&)> check_copy;
  std::function<void(IncomingLink&)> link_opened;
  std::function<void(const IncomingLink&)> link_broken;
  std::function<std::shared_ptr<PeerTraffic>(MemberId)> traffic_with;  // null for a stranger

  DirectFailures direct_failures;
  std::chrono::steady_clock::time_point next_refusal_report{};  // of a caller's certificate
  // gRPC reads a unary request before the caller is checked. It stays raw, since decoded it could
  // take eight times the size of the largest packet.
  PeerService::WithRawMethod_Describe<
      PeerService::WithRawMethod_FetchSnapshot<PeerService::WithAsyncMethod_Link<
          PeerService::WithAsyncMethod_Snapshot<PeerService::Service>>>>
      service;
};

// Both accept the calls of peers, one after the other: those of Snapshot, and those of Describe and
// FetchSnapshot.
void await_snapshots(Reception& reception);
void await_unary_calls(Reception& reception);

}  // namespace conclave::transport
