#pragma once

#include "conclave/base/os/work_thread.h"
#include "conclave/transport/channels.h"
#include "conclave/transport/event_loop.h"
#include "conclave/transport/links.h"

namespace conclave::transport {

class DirectHub;
class Prober;
class SnapshotOffers;

// The objects that all links of a member share, and that outlive them.
struct Context {
  const Options& options;
  const ChannelMaker& channels;
  Events& events;
  EventLoop& loop;
  DirectHub& hub;
  WorkThread& disk;  // for the sources and sinks of snapshots
  Prober& prober;
  SnapshotOffers& offers;
};

}  // namespace conclave::transport
