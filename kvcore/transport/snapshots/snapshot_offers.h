#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "conclave/base/os/work_thread.h"
#include "conclave/base/result.h"
#include "conclave/transport/event_loop.h"
#include "conclave/transport/events.h"
#include "conclave/transport/snapshots/snapshot_stream.h"

namespace conclave::transport {

// Snapshots for members that this one cannot dial: each offer waits until its receiver fetches it,
// chunk by chunk. An offer ends if the receiver takes too long to ask for the next chunk, or if all
// links to it break.
//
// Threads: offer() and stop() from any thread, everything else on the loop's thread. Sources are
// read on the disk thread.
class SnapshotOffers {
 public:
  using Done = std::function<void(Result<void>)>;
  using Chunk = std::optional<std::string>;  // empty after the last chunk
  using Give = std::function<void(Result<Chunk>)>;

  // `idle_timeout` is how long an offer waits for the next request.
  SnapshotOffers(EventLoop& loop, WorkThread& disk, std::chrono::milliseconds idle_timeout)
      : loop_(loop), disk_(disk), idle_timeout_(idle_timeout) {}

  // Offers a snapshot, and returns the number of the offer; 0 after stop().
  std::uint64_t offer(MemberId to, std::unique_ptr<SnapshotSource> source, Done done);

  // Reads a chunk for `give`, which is called once, on the loop's thread. Errors: not_found (the
  // snapshot was not offered to this member, or the chunk is not the next one), or the source's
  // own.
  void read(MemberId to, std::uint64_t number, std::uint64_t chunk, Give give);
  void end(MemberId to, std::uint64_t number, const Result<void>& result);
  // Ends all offers to the member.
  void end_all(MemberId to, const Error& error);
  void stop();

 private:
  struct Offer {
    MemberId to = 0;
    std::unique_ptr<SnapshotSource> source;
    Done done;
    std::uint64_t chunks = 0;  // chunks requested so far
    bool is_read = false;      // whether the source has been read to its end
  };

  std::shared_ptr<Offer> find(MemberId to, std::uint64_t number);
  void end_if_idle(MemberId to, std::uint64_t number, std::uint64_t chunks);

  EventLoop& loop_;
  WorkThread& disk_;
  const std::chrono::milliseconds idle_timeout_;

  std::mutex mutex_;  // guards what follows
  std::uint64_t last_ = 0;
  bool is_stopped_ = false;
  std::map<std::uint64_t, std::shared_ptr<Offer>> offers_;
};

}  // namespace conclave::transport
