#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <unordered_map>

#include "conclave/api/calls.h"
#include "conclave/api/outcome.h"
#include "conclave/api/response_room.h"
#include "conclave/store/executor.h"
#include "conclave/store/timer.h"

namespace conclave::proxy {

// Reads large ranges from the upstream store in pages, all at the first page's revision. gRPC
// delivers a response only whole, so a large response would block the proxy's thread and
// connection, and its copies would bypass the memory budget. The next page is read when the
// client's response has memory to grow.
//
// A sorted or filtered range that exceeds one page is read in a single request, because only the
// store can sort and filter. A range whose revision is compacted between two pages is also read in
// a single request. Only one such large read runs at a time. Use this class only in the executor's
// tasks.
class PagedLists {
 public:
  using Done = std::function<void(api::Outcome)>;
  // These work like RequestHandler::submit() and abandon(). An abandoned read must end at once.
  struct Reader {
    std::function<void(const api::RangeCall&, Done)> read;
    std::function<void(const google::protobuf::Message*)> abandon;
  };

  static constexpr std::int64_t kFirstPageKeys = 64;
  static bool may_be_long(const etcdserverpb::RangeRequest& request);

  PagedLists(Executor& executor, Reader reader) : executor_(executor), reader_(std::move(reader)) {}
  PagedLists(const PagedLists&) = delete;
  PagedLists& operator=(const PagedLists&) = delete;

  void begin(const api::RangeCall& call, api::ResponseRoom& room, Done done);
  // Cancels the read that owns `response`, if there is such a read.
  void abandon(const google::protobuf::Message* response);
  void stop();

 private:
  using Id = std::uint64_t;
  enum class Stage : std::uint8_t { first_page, pages, whole };
  struct List {
    api::RangeCall call;
    api::ResponseRoom* room;
    Done done;
    Stage stage = Stage::first_page;
    etcdserverpb::RangeRequest request{};                 // the next request to send to the store
    std::unique_ptr<etcdserverpb::RangeResponse> page{};  // set while a read is in flight
    std::int64_t count = 0;                               // the number of keys in the whole range
    std::int64_t taken = 0;
    std::uint64_t bytes = 0;
    std::uint64_t key_bytes = 1;       // the average size of a record in the last page
    std::uint64_t expected_bytes = 0;  // the expected size of the store's next response
    Instant waits_since{};
  };

  void read(Id id, List& list);
  void answered(Id id, const api::Outcome& outcome);
  void take_page(Id id, List& list, const etcdserverpb::RangeResponse& page);
  void read_whole(Id id, List& list);
  void wait(Id id, List& list);
  std::uint64_t& bytes_under_way(const List& list);
  void go_on();
  void end(Id id, const api::Outcome& outcome);

  Executor& executor_;
  const Reader reader_;
  std::map<Id, List> lists_;
  std::unordered_map<const google::protobuf::Message*, Id> by_response_;
  std::map<std::uint64_t, Id> waiting_;  // the lists that wait for their next read, oldest first
  std::uint64_t last_number_ = 0;        // the last id of a list, or the last key in waiting_
  // The bytes expected from reads in flight. Large unpaged reads count in whole_bytes_ only.
  std::uint64_t page_bytes_ = 0;
  std::uint64_t whole_bytes_ = 0;
  Timer timer_;
  bool is_due_ = false;  // true if timer_ is set to fire immediately
};

}  // namespace conclave::proxy
