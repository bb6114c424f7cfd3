#pragma once

#include <functional>

#include "conclave/base/os/work_thread.h"
#include "conclave/transport/direct/direct_failures.h"
#include "conclave/transport/event_loop.h"
#include "conclave/transport/events.h"
#include "conclave/transport/links.h"
#include "conclave/transport/peer.grpc.pb.h"
#include "conclave/transport/snapshots/snapshot_offers.h"

namespace conclave::transport {

class DirectHub;
class IncomingLink;

// The objects that all incoming calls of peers share. Used only on the loop's thread.
struct Reception {
  const Identity self;
  const Options& options;
  Events& events;
  EventLoop& loop;
  DirectHub& hub;
  WorkThread& disk;  // for the sinks of snapshots
  SnapshotOffers& offers;

  std::function<void(IncomingLink&)> link_opened;
  std::function<void(const IncomingLink&)> link_broken;
  std::function<std::shared_ptr<PeerTraffic>(MemberId)> traffic_with{};  // null for a stranger

  DirectFailures direct_failures{};
  // gRPC reads a unary request before the caller is checked. It stays raw, since decoded it could
  // take eight times the size of the largest packet.
  PeerService::WithRawMethod_Describe<
      PeerService::WithRawMethod_FetchSnapshot<PeerService::WithAsyncMethod_Link<
          PeerService::WithAsyncMethod_Snapshot<PeerService::Service>>>>
      service{};
};

// For the answer of a raw method.
inline grpc::ByteBuffer raw_message(const google::protobuf::MessageLite& message) {
  const grpc::Slice slice(message.SerializeAsString());
  return {&slice, 1};
}

}  // namespace conclave::transport
