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

namespace conclave::proxy {

// Reads long ranges from the store in pages, all at the revision of the first. gRPC hands over a
// response only whole, and a long one would hold up the proxy's thread and its connection, and be
// in memory several times, uncounted. The next page is read when the client's response has room.
//
// Only the store can sort or filter a range, so the rest of such a one is read whole. So is one
// whose revision is compacted between two pages. Of those that are long, one is read at a time.
//
// Threads: the executor's tasks.
class PagedLists {
 public:
  using Done = std::function<void(api::Outcome)>;
  // As RequestHandler::submit() and abandon(). An abandoned read is answered at once.
  struct Reader {
    std::function<void(const api::RangeCall&, Done)> read;
    std::function<void(const google::protobuf::Message*)> abandon;
  };

  static constexpr std::int64_t kFirstPageKeys = 64;
  static bool may_be_long(const etcdserverpb::RangeRequest& request);

  PagedLists(Executor& executor, Reader reader) : executor_(executor), reader_(std::move(reader)) {}
  ~PagedLists() { executor_.cancel(timer_); }
  PagedLists(const PagedLists&) = delete;
  PagedLists& operator=(const PagedLists&) = delete;

  void begin(const api::RangeCall& call, api::ResponseRoom& room, Done done);
  // Ends the list with this response, if there is one.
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
    etcdserverpb::RangeRequest request{};                 // the next one for the store
    std::unique_ptr<etcdserverpb::RangeResponse> page{};  // while it is being read
    std::int64_t count = 0;                               // of the whole range
    std::int64_t taken = 0;
    std::uint64_t bytes = 0;
    std::uint64_t key_bytes = 1;       // of the last page's records, on average
    std::uint64_t expected_bytes = 0;  // of the next answer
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
  std::map<std::uint64_t, Id> waiting_;  // for their next read, in the order of turns
  std::uint64_t last_number_ = 0;        // of lists and of turns
  // What is expected of the reads under way: pages and short wholes, and long wholes.
  std::uint64_t page_bytes_ = 0;
  std::uint64_t whole_bytes_ = 0;
  Executor::TimerId timer_ = 0;
  bool is_due_ = false;  // timer_ is set to run at once
};

}  // namespace conclave::proxy
