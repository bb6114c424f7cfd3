#pragma once

#include "conclave/base/os/work_thread.h"
#include "conclave/transport/channels.h"
#include "conclave/transport/event_loop.h"
#include "conclave/transport/links.h"

namespace conclave::transport {

class DirectHub;
class Prober;
class SnapshotOffers;

// The objects that all links of a member share. These objects outlive the links.
struct Context {
  const Options& options;
  const ChannelMaker& channels;
  Events& events;
  EventLoop& loop;
  DirectHub& hub;
  WorkThread& disk;  // reads and writes snapshots, which may block on the disk
  Prober& prober;
  SnapshotOffers& offers;
};

}  // namespace conclave::transport
