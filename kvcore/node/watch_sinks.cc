#include "conclave/node/watch_sinks.h"

#include <utility>

namespace conclave::server {

// Posts each call to the core as an event. Once the core is closed, the calls do nothing.
class WatchSinks::Stream final : public WatchStream {
 public:
  Stream(WatchSinks& owner, watch::StreamId id, std::shared_ptr<WatchSink> sink)
      : owner_(owner), id_(id), sink_(std::move(sink)) {}

  ~Stream() override {
    owner_.queue_.post([&owner = owner_, id = id_] {
      owner.replica_.watches().close(id);
      owner.sinks_.erase(id);
    });
  }
  Stream(const Stream&) = delete;
  Stream& operator=(const Stream&) = delete;

  void create(etcdserverpb::WatchCreateRequest request) override {
    owner_.queue_.post(
        [&owner = owner_, id = id_, sink = sink_, request = std::move(request)]() mutable {
          owner.replica_.watch(id, std::move(request), sink->credentials(), BootClock::now());
        });
  }

  void cancel(std::int64_t watch_id) override {
    owner_.queue_.post([&owner = owner_, id = id_, sink = sink_, watch_id] {
      owner.replica_.cancel_watch(id, watch_id, sink->credentials(), BootClock::now());
    });
  }

  void request_progress() override {
    owner_.queue_.post(
        [&owner = owner_, id = id_] { owner.replica_.watches().request_progress(id); });
  }

  void acknowledge() override {
    owner_.queue_.post([&owner = owner_, id = id_] { owner.replica_.watches().acknowledge(id); });
  }

 private:
  WatchSinks& owner_;
  const watch::StreamId id_;
  const std::shared_ptr<WatchSink> sink_;
};

std::unique_ptr<WatchStream> WatchSinks::open(std::shared_ptr<WatchSink> sink) {
  const watch::StreamId id = next_id_++;
  // A stopping node refuses new streams, since a client that keeps opening streams could otherwise
  // keep the node from stopping.
  const bool posted = !queue_.is_ending() && queue_.post([this, id, sink] {
    if (is_stopped_) return sink->close(api::Refusal::stopped);
    if (auto serves = replica_.check_serves_watches(); !serves) return sink->close(serves.error());
    // A stalled member refuses the stream only at its next tick, because some clients try again
    // without a pause.
    if (!replica_.stall().is_behind) replica_.watches().open(id, sink->room());
    sinks_.emplace(id, sink);
  });
  if (!posted) sink->close(api::Refusal::stopped);
  return std::make_unique<Stream>(*this, id, std::move(sink));
}

void WatchSinks::deliver(std::vector<watch::Delivery>& deliveries) {
  for (watch::Delivery& delivery : deliveries) {
    const auto sink = sinks_.find(delivery.stream);
    if (sink != sinks_.end()) sink->second->deliver(std::move(delivery.batch));
  }
}

void WatchSinks::close_all(api::Refusal reason) {
  for (const auto& [id, sink] : sinks_) sink->close(reason);
  sinks_.clear();
}

void WatchSinks::stop() {
  is_stopped_ = true;
  close_all(api::Refusal::stopped);
}

}  // namespace conclave::server
