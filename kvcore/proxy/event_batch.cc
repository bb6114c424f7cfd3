#include "conclave/proxy/event_batch.h"

#include <algorithm>
#include <utility>

#include "conclave/base/check.h"

namespace conclave::proxy {
namespace {

using etcdserverpb::WatchResponse;

WatchResponse decoded(const std::string& body) {
  WatchResponse response;
  CONCLAVE_CHECK(response.ParseFromString(body), "a watch response was encoded wrongly");
  return response;
}

EventBatch::Body encoded(const WatchResponse& response) {
  return std::make_shared<const std::string>(response.SerializeAsString());
}

}  // namespace

EventBatch::EventBatch(const WatchResponse& response)
    : first_revision_(response.events().begin()->kv().mod_revision()),
      last_revision_(response.events().rbegin()->kv().mod_revision()) {
  CONCLAVE_CHECK(response.watch_id() == 0, "a response for another watch");
  whole_ = encoded(response);
}

EventBatch::Body EventBatch::body(const EventFilter& filter, std::int64_t from) const {
  if (from > first_revision_) return encode(filter, from);
  if (!filter.no_put && !filter.no_delete) return whole_;
  Variant& variant = variants_[(filter.no_put ? 1 : 0) + (filter.no_delete ? 2 : 0)];
  if (!std::exchange(variant.is_known, true)) variant.body = encode(filter, from);
  return variant.body;
}

EventBatch::Body EventBatch::encode(const EventFilter& filter, std::int64_t from) const {
  WatchResponse response = decoded(*whole_);
  auto& events = *response.mutable_events();
  const auto dropped = std::remove_if(events.begin(), events.end(), [&](const auto& event) {
    const bool is_put = event.type() == mvccpb::Event::PUT;
    return event.kv().mod_revision() < from || (is_put ? filter.no_put : filter.no_delete);
  });
  events.erase(dropped, events.end());
  return events.empty() ? nullptr : encoded(response);
}

std::vector<EventBatch::Body> fragments_of(const EventBatch::Body& body, std::uint64_t bytes_max) {
  if (body->size() <= bytes_max) return {body};
  WatchResponse whole = decoded(*body);
  std::vector<EventBatch::Body> fragments;
  WatchResponse fragment;
  std::uint64_t bytes = 0;
  const auto finish = [&](bool is_last) {
    *fragment.mutable_header() = whole.header();
    fragment.set_fragment(!is_last);
    fragments.push_back(encoded(fragment));
    fragment.Clear();
    bytes = 0;
  };
  for (mvccpb::Event& event : *whole.mutable_events()) {
    const std::uint64_t size = event.ByteSizeLong();
    if (bytes > 0 && bytes + size > bytes_max) finish(/*is_last=*/false);
    bytes += size;
    fragment.add_events()->Swap(&event);
  }
  finish(/*is_last=*/true);
  return fragments;
}

}  // namespace conclave::proxy
