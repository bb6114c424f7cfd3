#include <map>
#include <string>
#include <vector>

#include "tests/unit/watch/streams_fixture.h"

namespace conclave::watch {
namespace {

class LongRevisionsTest : public WatchStreamsTest {
 protected:
  static constexpr int kKeys = 5000;

  void SetUp() override {
    for (int i = 0; i < kKeys; ++i) put(key_of(i), "v" + std::to_string(i));
  }
  static std::string key_of(int number) { return "k" + std::to_string(10'000 + number); }
  static WatchCreateRequest all_keys(std::int64_t id, const std::string& end = "l") {
    WatchCreateRequest request;
    request.set_watch_id(id);
    request.set_key("k");
    request.set_range_end(end);
    request.set_prev_kv(true);
    return request;
  }
};

TEST_F(LongRevisionsTest, ARevisionIsMadeInStepsAndSentWhole) {
  streams_.create(kStream, all_keys(1));
  WatchCreateRequest in_fragments = all_keys(2);
  in_fragments.set_fragment(true);
  streams_.create(kStream, in_fragments);
  WatchCreateRequest puts_only = all_keys(3);
  puts_only.add_filters(WatchCreateRequest::NODELETE);
  streams_.create(kStream, puts_only);
  watch(key_of(77), 0, 4);
  watch("other", 0, 5);
  read_all();
  erase("k", "l");
  const std::int64_t revision = store_.current_revision();
  put(key_of(77), "again");
  WatchCreateRequest late = all_keys(6);
  late.set_start_revision(revision);
  streams_.create(kStream, late);
  for (const api::WatchMessage& message : collect()) EXPECT_LE(message.decode().events_size(), 0);
  streams_.acknowledge(kStream);

  std::map<std::int64_t, std::vector<mvccpb::Event>> events;
  bool in_fragment = false;
  for (const auto& response : read_all()) {
    EXPECT_TRUE(!in_fragment || response->watch_id() == 2) << "nothing comes between fragments";
    in_fragment = response->fragment();
    EXPECT_EQ(response->header().member_id(), 7U);
    auto& got = events[response->watch_id()];
    got.insert(got.end(), response->events().begin(), response->events().end());
    if (response->watch_id() == 2) {
      EXPECT_LT(response->ByteSizeLong(), 1100U);
    }
    if (!in_fragment && response->watch_id() <= 2) {
      EXPECT_GE(got.size(), std::size_t{kKeys}) << "a revision is split";
    }
  }
  for (const std::int64_t id : {1, 2, 6}) {
    ASSERT_EQ(events[id].size(), kKeys + 1U) << id;
    for (int i = 0; i < kKeys; ++i) {
      const mvccpb::Event& event = events[id][static_cast<std::size_t>(i)];
      ASSERT_EQ(event.type(), mvccpb::Event::DELETE);
      ASSERT_EQ(event.kv().key(), key_of(i));
      ASSERT_EQ(event.kv().mod_revision(), revision);
      ASSERT_EQ(event.prev_kv().value(), "v" + std::to_string(i));
    }
  }
  EXPECT_EQ(events[3].size(), 1U);
  EXPECT_EQ(events[4].size(), 2U);
  EXPECT_TRUE(events[5].empty());
}

TEST_F(LongRevisionsTest, AStreamThatStopsReadingHoldsUpNoOther) {
  constexpr StreamId kStuck = 2;
  streams_.open(kStuck);
  streams_.create(kStuck, all_keys(1, "m"));
  std::vector<Delivery> out;
  streams_.collect({11, 7, 3}, later(), out);
  streams_.acknowledge(kStuck);
  erase("k", "l");
  for (int i = 0; i < 2; ++i) streams_.collect({11, 7, 3}, later(), out);
  streams_.create(kStuck, all_keys(2, "n"));
  streams_.collect({11, 7, 3}, later(), out);  // its answer is never acknowledged
  ASSERT_EQ(out.size(), 2U);

  WatchCreateRequest request = all_keys(1);
  request.set_start_revision(store_.current_revision());
  streams_.create(kStream, request);
  EXPECT_EQ(read_all().back()->events_size(), kKeys);
}

// The front divides the bytes of each body by the number of its owners.
TEST_F(LongRevisionsTest, FragmentsAreSharedAndCountInFull) {
  Limits wide = limits();
  wide.round_responses = 1000;
  wide.round_bytes = wide.round_bytes_min = 2000;
  erase("k", "l");
  Streams streams(store_, wide);
  WatchCreateRequest request = all_keys(1);
  request.set_fragment(true);
  request.set_start_revision(store_.current_revision());
  std::vector<std::vector<api::WatchMessage>> unread;
  for (const StreamId stream : {1, 2}) {
    streams.open(stream);
    streams.create(stream, request);
    std::vector<Delivery> out;
    for (int i = 0; i < 100 && (out.empty() || out.back().batch.messages.size() < 10); ++i) {
      streams.acknowledge(stream);
      streams.collect({11, 7, 3}, later(), out);
    }
    ASSERT_FALSE(out.empty());
    unread.push_back(std::move(out.back().batch.messages));
    ASSERT_GT(unread.back().size(), 100U);
    EXPECT_FALSE(unread.back().back().decode().fragment());
    if (stream == 1) unread[0].erase(unread[0].begin(), unread[0].end() - 1);  // the rest is sent
  }
  for (int i = 0; i < 2; ++i) streams.tick(later());
  EXPECT_EQ(unread[1].back().body, unread[0].back().body);
  EXPECT_EQ(unread[1].back().body.use_count(), 2);
  EXPECT_EQ(unread[1][5].body.use_count(), 1);
}

TEST_F(LongRevisionsTest, ACompactionMeanwhileCancelsTheWatcher) {
  streams_.create(kStream, all_keys(1));
  read_all();
  erase("k", "l");
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(collect().empty());
  put("a", "");
  etcdserverpb::CompactionRequest compaction;
  compaction.set_revision(store_.current_revision());
  ASSERT_TRUE(store_.compact(compaction));
  while (store_.compaction_pending()) store_.compaction_step(1000);
  const auto responses = read_all();
  ASSERT_EQ(responses.size(), 1U);
  EXPECT_EQ(responses[0]->compact_revision(), compaction.revision());
  EXPECT_FALSE(store_.failure());
}

TEST_F(WatchStreamsTest, LongPreviousValuesAreReadInStepsAndUpToALimit) {
  Limits small = limits();
  small.revision_bytes_max = 12 << 20;
  for (int i = 10; i < 24; ++i) put("k" + std::to_string(i), std::string(1 << 20, 'v'));
  erase("k", "l");
  Streams streams(store_, small);
  streams.open(kStream);
  WatchCreateRequest request;
  request.set_key("k");
  request.set_prev_kv(true);
  request.set_start_revision(store_.current_revision());
  for (const char* end : {"k20", "l"}) {
    request.set_range_end(end);
    streams.create(kStream, request);
  }
  std::map<std::int64_t, WatchResponse> last;
  int steps = 0;
  for (; streams.has_more(); ++steps, streams.acknowledge(kStream)) {
    std::vector<Delivery> out;
    streams.collect({11, 7, 3}, later(), out);
    for (const Delivery& delivery : out) {
      for (const auto& message : delivery.batch.messages) last[message.watch_id] = message.decode();
    }
  }
  EXPECT_GT(steps, 10);
  EXPECT_EQ(last[0].events_size(), 10);
  EXPECT_TRUE(last[1].canceled());
  EXPECT_NE(last[1].cancel_reason().find("12582912 bytes"), std::string::npos);
}

TEST_F(LongRevisionsTest, ARevisionCountsWhileItIsMadeAndWaitsForRoom) {
  struct Room final : api::ResponseRoom {
    std::uint64_t client() const override { return 1; }
    Verdict ask() const override { return verdict; }
    void grew(std::uint64_t now, bool) override { bytes = now; }
    void start_over() override { bytes = 0; }
    bool is_long() const override { return true; }
    Verdict verdict = Verdict::wait;
    std::uint64_t bytes = 0;
  };
  const auto room = std::make_shared<Room>();
  streams_.open(kStream, room);
  streams_.create(kStream, all_keys(1));
  read_all();
  erase("k", "l");
  streams_.request_progress(kStream);
  for (int i = 0; i < 20; ++i) EXPECT_TRUE(collect().empty());
  EXPECT_FALSE(streams_.has_more()) << "it waits for the next tick";
  room->verdict = Room::Verdict::go;
  streams_.tick(later());
  const auto responses = read_all();
  ASSERT_FALSE(responses.empty());
  EXPECT_EQ(responses[0]->events_size(), kKeys);
  EXPECT_GT(room->bytes, kKeys * 20U);
}

}  // namespace
}  // namespace conclave::watch
