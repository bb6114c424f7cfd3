// When watch streams get responses, and how much at a time.

#include <map>

#include "tests/unit/watch/streams_fixture.h"

namespace conclave::watch {
namespace {

using WatchRoundsTest = WatchStreamsTest;

TEST_F(WatchRoundsTest, AfterARoundNothingComesBeforeItIsAcknowledged) {
  watch("a");
  EXPECT_EQ(collect().size(), 1U);
  put("a", "1");
  put("a", "2");
  EXPECT_TRUE(collect().empty());
  EXPECT_FALSE(streams_.has_more());
  streams_.acknowledge(kStream);
  const auto messages = collect();
  ASSERT_EQ(messages.size(), 1U);
  EXPECT_EQ(messages[0].decode().events_size(), 2);
}

TEST_F(WatchRoundsTest, RequestsAreTakenWhileTheirAnswersHaveRoom) {
  for (int i = 0; i < 10; ++i) streams_.request_progress(kStream);
  streams_.cancel(kStream, 99);
  (void)collect();
  EXPECT_EQ(requests_taken_, 11);
  for (int i = 0; i < 200; ++i) watch("b", 0, 0, "a");
  (void)collect();
  EXPECT_EQ(requests_taken_, 11) << "the reader has not taken the round before";
  (void)read_all();
  EXPECT_EQ(requests_taken_, 211);
}

TEST_F(WatchRoundsTest, WatchersBeyondTheLimitAreRefusedWithTheReason) {
  for (int i = 0; i < 21; ++i) watch("a");
  auto responses = read_all();
  ASSERT_EQ(responses.size(), 21U);
  EXPECT_FALSE(responses[19]->canceled());
  EXPECT_TRUE(responses[20]->created() && responses[20]->canceled());
  EXPECT_EQ(responses[20]->watch_id(), -1);
  EXPECT_NE(responses[20]->cancel_reason().find("--max-watchers-per-stream"), std::string::npos);
  streams_.cancel(kStream, 3);
  watch("a");
  responses = read_all();
  ASSERT_EQ(responses.size(), 2U);
  EXPECT_FALSE(responses[1]->canceled());
}

TEST_F(WatchRoundsTest, StreamsWithWatchersBeyondTheLimitAreRefusedWithTheReason) {
  WatchCreateRequest request;
  request.set_key("a");
  const auto create_on = [&](StreamId id) {
    streams_.create(id, request);
    std::vector<Delivery> out;
    streams_.collect({11, 7, 3}, later(), out);
    streams_.acknowledge(id);
    return out.at(0).batch.messages.at(0).decode().cancel_reason();
  };
  for (StreamId id = 2; id <= 200; ++id) streams_.open(id);
  for (StreamId id = 151; id <= 200; ++id) EXPECT_EQ(create_on(id), "") << "empty ones take none";
  EXPECT_NE(create_on(2).find("--max-watch-streams"), std::string::npos);
  EXPECT_EQ(create_on(200), "");
  streams_.close(200);
  EXPECT_EQ(create_on(2), "");
}

TEST_F(WatchRoundsTest, ManyWatchersOfAClosedStreamGoInSteps) {
  Streams streams(store_, {});
  streams.open(kStream);
  WatchCreateRequest request;
  request.set_key("a");
  for (int i = 0; i < 10'000; ++i) streams.create(kStream, request);
  streams.close(kStream);
  EXPECT_GT(streams.watcher_count(), 0U);
  std::vector<Delivery> out;
  while (streams.has_more()) streams.collect({11, 7, 3}, later(), out);
  EXPECT_EQ(streams.watcher_count(), 0U);
  EXPECT_TRUE(out.empty());
}

TEST_F(WatchRoundsTest, ADeliveryTellsTheMemoryOfItsStream) {
  const auto held_bytes = [this] {
    std::vector<Delivery> out;
    streams_.collect({11, 7, 3}, later(), out);
    streams_.acknowledge(kStream);
    return out.at(0).batch.held_bytes;
  };
  watch(std::string(5000, 'k'));
  EXPECT_EQ(held_bytes(), api::watcher_bytes(5000));
  streams_.cancel(kStream, 0);
  EXPECT_EQ(held_bytes(), 0U);
}

// A watcher that begins at 4 may have been told progress 3 by a member that is further ahead.
TEST_F(WatchRoundsTest, AStreamThatBeginsLaterGetsNoProgress) {
  const auto progress = [this] {
    streams_.request_progress(kStream);
    const auto responses = read_all();
    if (responses.empty()) return std::int64_t{0};
    EXPECT_EQ(responses.size(), 1U);
    EXPECT_EQ(responses[0]->watch_id(), -1);
    return responses[0]->header().revision();
  };
  EXPECT_EQ(progress(), 0) << "nobody watches";
  put("b", "1");
  watch("a", 4);
  watch("a", 0);
  (void)read_all();
  EXPECT_EQ(progress(), 0);
  put("b", "2");
  EXPECT_TRUE(read_all().empty()) << "a request that was not answered is forgotten";
  EXPECT_EQ(progress(), 0) << "3 is what such a client knows";
  put("b", "3");
  EXPECT_EQ(progress(), 4);
  watch("a", 100);
  (void)read_all();
  EXPECT_EQ(progress(), 0);
  streams_.cancel(kStream, 2);
  (void)read_all();
  EXPECT_EQ(progress(), 4);
}

TEST_F(WatchRoundsTest, PeriodicProgressComesAfterAnIntervalWithoutEvents) {
  using std::chrono::minutes;
  using std::chrono::seconds;
  const Instant start = Instant{} + std::chrono::hours(100);
  streams_.tick(start);
  WatchCreateRequest request;
  request.set_key("a");
  streams_.create(kStream, request);
  request.set_progress_notify(true);
  streams_.create(kStream, request);
  (void)read_all();
  streams_.tick(start + minutes(9));
  put("a", "1");
  EXPECT_EQ(read_all().size(), 2U);
  streams_.tick(start + minutes(11));
  EXPECT_TRUE(read_all().empty()) << "there was an event two minutes ago";
  streams_.tick(start + minutes(19));
  auto responses = read_all();
  ASSERT_EQ(responses.size(), 1U);
  EXPECT_EQ(responses[0]->watch_id(), 1);
  EXPECT_EQ(responses[0]->events_size(), 0);
  EXPECT_EQ(responses[0]->header().revision(), 2);
  // A slow reader gets its progress once it has caught up.
  put("a", "2");
  EXPECT_EQ(collect().size(), 2U);
  streams_.tick(start + minutes(30));
  EXPECT_TRUE(collect().empty());
  streams_.acknowledge(kStream);
  streams_.tick(start + minutes(30) + seconds(1));
  EXPECT_EQ(read_all().size(), 1U);
  streams_.cancel(kStream, 1);
  (void)read_all();
  streams_.tick(start + minutes(60));
  EXPECT_TRUE(read_all().empty());
}

TEST_F(WatchRoundsTest, ManyStreamsShareTheRoomForRounds) {
  Limits small = limits();
  small.round_bytes = 100'000;
  small.round_bytes_min = 1000;
  small.bytes_of_all_rounds = 200'000;
  Streams streams(store_, small);
  for (int i = 0; i < 300; ++i) put("a", std::string(500, 'x'));
  constexpr StreamId kStreams = 20;
  WatchCreateRequest request;
  request.set_key("a");
  request.set_start_revision(2);
  for (StreamId id = 1; id <= kStreams; ++id) {
    streams.open(id);
    streams.create(id, request);
  }
  std::uint64_t bytes = 0;
  std::vector<Delivery> out;
  do {
    streams.collect({11, 7, 3}, later(), out);
  } while (streams.has_more() || streams.next_deadline());
  for (const auto& delivery : out) {
    for (const auto& message : delivery.batch.messages) bytes += message.body->size();
  }
  EXPECT_GT(bytes, 100'000U);
  EXPECT_LT(bytes, 250'000U) << "none of them reads";
}

TEST_F(WatchRoundsTest, AReaderThatStopsMissesNothingAndCostsABound) {
  watch("a");
  (void)read_all();
  for (int i = 0; i < 5000; ++i) put("a", std::to_string(i));
  const auto unread = collect();
  EXPECT_LE(unread.size(), kRound);
  for (int i = 0; i < 10; ++i) EXPECT_TRUE(collect().empty());
  for (int i = 5000; i < 5100; ++i) put("a", std::to_string(i));
  streams_.acknowledge(kStream);
  int next = 0;
  const auto expect_next = [&next](const WatchResponse& response) {
    for (const auto& event : response.events()) {
      EXPECT_EQ(event.kv().value(), std::to_string(next));
      ++next;
    }
  };
  for (const auto& message : unread) expect_next(message.decode());
  for (const auto& response : read_all()) expect_next(*response);
  EXPECT_EQ(next, 5100);
}

TEST_F(WatchRoundsTest, ProgressIsReportedWhenAllHaveCaughtUp) {
  for (int i = 0; i < 10; ++i) put("a", "x");
  watch("a", 2);
  streams_.request_progress(kStream);
  const auto responses = read_all();
  ASSERT_GE(responses.size(), 3U);
  EXPECT_EQ(responses.back()->watch_id(), -1);
  EXPECT_EQ(responses.back()->header().revision(), 11);
  EXPECT_EQ(responses.back()->events_size(), 0);
}

TEST_F(WatchRoundsTest, ManyWatchersGetTheirTurnsInRounds) {
  for (int i = 0; i < 20; ++i) watch("a");
  (void)read_all();
  put("a", "1");
  std::map<std::int64_t, int> events;
  const auto count = [&events](const WatchResponse& response) {
    events[response.watch_id()] += response.events_size();
  };
  const auto first = collect();
  EXPECT_EQ(first.size(), kRound);
  for (const auto& message : first) count(message.decode());
  put("a", "2");
  streams_.request_progress(kStream);
  streams_.acknowledge(kStream);
  const auto rest = read_all();
  for (const auto& response : rest) count(*response);
  for (std::int64_t id = 0; id < 20; ++id) EXPECT_EQ(events[id], 2) << id;
  EXPECT_EQ(rest.back()->watch_id(), -1) << "progress comes after what was held back";
}

TEST_F(WatchRoundsTest, FragmentsStayWithinTheRound) {
  for (int i = 0; i < 100; ++i) put("key" + std::to_string(i), std::string(300, 'x'));
  WatchCreateRequest request;
  request.set_key("key");
  request.set_range_end("kez");
  request.set_prev_kv(true);
  request.set_fragment(true);
  streams_.create(kStream, std::move(request));
  (void)read_all();
  erase("key", "kez");
  const auto round = collect();
  EXPECT_EQ(round.size(), kRound);
  streams_.acknowledge(kStream);
  int events = 0;
  for (const api::WatchMessage& message : round) events += message.decode().events_size();
  const auto rest = read_all();
  for (const auto& response : rest) {
    EXPECT_EQ(response->fragment(), response != rest.back());
    events += response->events_size();
  }
  EXPECT_EQ(events, 100);
}

TEST_F(WatchRoundsTest, HoweverManyCatchUpOneRoundIsBounded) {
  constexpr int kStreams = 40;
  constexpr int kChanges = 300;
  for (int i = 0; i < kChanges; ++i) put("a", std::string(5000, 'x'));
  for (StreamId id = 2; id < 2 + kStreams; ++id) {
    streams_.open(id);
    WatchCreateRequest request;
    request.set_key("a");
    request.set_start_revision(2);
    streams_.create(id, std::move(request));
  }
  std::map<StreamId, int> events;
  int rounds = 0;
  do {
    std::vector<Delivery> out;
    streams_.collect({11, 7, 3}, later(), out);
    std::uint64_t bytes = 0;
    for (const Delivery& delivery : out) {
      for (const api::WatchMessage& message : delivery.batch.messages) {
        bytes += message.body->size();
        events[delivery.stream] += message.decode().events_size();
      }
      streams_.acknowledge(delivery.stream);
    }
    EXPECT_LT(bytes, std::uint64_t{8} << 20) << "writes wait until this is handed out";
    ++rounds;
  } while (streams_.has_more() || streams_.next_deadline());
  EXPECT_GT(rounds, 5);
  ASSERT_EQ(events.size(), std::size_t{kStreams});
  for (const auto& [stream, count] : events) EXPECT_EQ(count, kChanges) << stream;
}

// All streams share a page of history, but each has to look through it.
TEST_F(WatchRoundsTest, LookingThroughUnwantedEventsIsBoundedToo) {
  constexpr int kKeys = 4000;  // few enough for the page to hold them
  constexpr int kStreams = 40;
  constexpr int kWatchers = 20;
  for (int i = 0; i < kKeys; ++i) put("key" + std::to_string(i), "x");
  erase("key", "kez");
  for (StreamId id = 2; id < 2 + kStreams; ++id) {
    streams_.open(id);
    for (int i = 0; i < kWatchers; ++i) {
      WatchCreateRequest request;
      request.set_key("other" + std::to_string(i));
      request.set_range_end("p");  // a watcher of one unchanged key looks through nothing
      request.set_start_revision(store_.current_revision());
      streams_.create(id, std::move(request));
    }
  }
  int rounds = 0;
  std::vector<Delivery> out;
  do {
    out.clear();
    streams_.collect({11, 7, 3}, later(), out);
    for (const Delivery& delivery : out) streams_.acknowledge(delivery.stream);
    ++rounds;
  } while (streams_.has_more() || streams_.next_deadline());
  constexpr int kEventsPerRound = 100'000;
  EXPECT_GT(rounds, kKeys * kStreams * kWatchers / kEventsPerRound);
}

// A writer in between must not wait until all history is read.
TEST_F(WatchRoundsTest, HistoryIsReadOnlyForAPartOfTheTime) {
  constexpr int kChanges = 20'000;
  for (int i = 0; i < kChanges; ++i) put("a", "x");
  watch("a", 2);
  watch("live");
  Instant now = later();
  int events = 0;
  const auto collect_now = [&] {
    std::vector<Delivery> out;
    streams_.collect({11, 7, 3}, now, out);
    for (const Delivery& delivery : out) {
      for (const api::WatchMessage& message : delivery.batch.messages) {
        const WatchResponse response = message.decode();
        if (response.watch_id() == 0) events += response.events_size();
      }
    }
    if (!out.empty()) streams_.acknowledge(kStream);
    return !out.empty();
  };
  while (collect_now()) {
  }
  EXPECT_GT(events, 0);
  EXPECT_LT(events, kChanges / 4) << "what may be read at once is bounded";
  EXPECT_FALSE(streams_.has_more()) << "nothing is to be done now";
  ASSERT_TRUE(streams_.next_deadline());
  EXPECT_GT(*streams_.next_deadline(), now);

  const Instant began = now;
  while (streams_.has_more() || streams_.next_deadline()) {
    if (!streams_.has_more()) now = *streams_.next_deadline();
    collect_now();
  }
  EXPECT_EQ(events, kChanges);
  EXPECT_GT(now - began, std::chrono::milliseconds(20));
  EXPECT_LT(now - began, std::chrono::milliseconds(500));
  put("live", "x");
  EXPECT_TRUE(collect_now());
}

TEST_F(WatchRoundsTest, AllReadersOfHistoryGetTheirTurns) {
  constexpr StreamId kStreams = 5;
  constexpr int kChanges = 400;
  // Each stream reads different pages, and has to pause after each of them.
  for (int i = 0; i < kChanges; ++i) put("a", std::string(20'000, 'x'));
  for (StreamId id = 2; id < 2 + kStreams; ++id) {
    streams_.open(id);
    WatchCreateRequest request;
    request.set_key("a");
    request.set_start_revision(static_cast<std::int64_t>(id) * 10);
    streams_.create(id, std::move(request));
  }
  std::map<StreamId, int> rounds;
  Instant now = later();
  for (StreamId ended = 0; ended == 0;) {
    std::vector<Delivery> out;
    streams_.collect({11, 7, 3}, now, out);
    for (const Delivery& delivery : out) {
      for (const api::WatchMessage& message : delivery.batch.messages) {
        const WatchResponse response = message.decode();
        if (response.events_size() == 0) continue;
        ++rounds[delivery.stream];
        if (response.events(response.events_size() - 1).kv().mod_revision() == kChanges + 1) {
          ended = delivery.stream;
        }
      }
      streams_.acknowledge(delivery.stream);
    }
    // A collect() takes about as long as its reads are counted.
    now += std::chrono::milliseconds(20);
  }
  ASSERT_EQ(rounds.size(), kStreams);
  for (const auto& [stream, count] : rounds) EXPECT_GT(count, 1) << stream;
}

}  // namespace
}  // namespace conclave::watch
