// Clients that break the rules of HTTP/2 (sections of RFC 9113), or that wear the server out within
// them.

#include <nghttp2/nghttp2.h>

#include "tests/unit/front/session_fixture.h"

namespace conclave::front {
namespace {

// Names of settings.
const std::string kPush = std::string("\0\2", 2);
const std::string kSetting = std::string("\0\4", 2);  // SETTINGS_INITIAL_WINDOW_SIZE
const std::string kFrameSize = std::string("\0\5", 2);

// What ends the connection, and with which error.
struct Offence {
  const char* section;
  std::vector<Frame> frames;
  ErrorCode error;
};

const std::vector<Offence>& offences() {
  static const std::vector<Offence> kOffences = {
      {"4.2: a frame longer than allowed",
       {{headers, end_headers, 1, call_head()}, {data, none, 1, std::string(16385, 'x')}},
       frame_size_error},
      {"4.3: a head that cannot be decoded",
       {{headers, end_headers, 1, "\xff\xff\xff\xff\xff\xff"}},
       compression_error},
      {"4.3: a longer table than allowed",
       {{headers, end_headers, 1, "\x3f\xff\xff\x03" + call_head()}},
       compression_error},
      {"5.1: a body before the head", {{data, none, 1, "x"}}, protocol_error},
      {"5.1: a reset of a number that is the server's",
       {{rst_stream, none, 2, big_endian(8)}},
       protocol_error},
      {"6.2: a head that a reset of another request interrupts",
       {{headers, none, 1, call_head()}, {rst_stream, none, 3, big_endian(8)}},
       protocol_error},
      {"6.4: a reset before the head, of a wrong length",
       {{rst_stream, none, 1, "12345"}},
       frame_size_error},
      {"5.1.1: a number that is the server's",
       {{headers, end_headers, 2, call_head()}},
       protocol_error},
      {"6.1: a body of no request", {{data, none, 0, "x"}}, protocol_error},
      {"6.1: more padding than frame",
       {{headers, end_headers, 1, call_head()}, {data, padded, 1, "\x05x"}},
       protocol_error},
      {"6.2: a head of no request", {{headers, end_headers, 0, call_head()}}, protocol_error},
      {"6.2: more padding than head",
       {{headers, end_headers | padded, 1, "\x7f" + call_head()}},
       protocol_error},
      {"6.3: a priority of no request", {{priority, none, 0, "12345"}}, protocol_error},
      {"6.4: a reset of no request", {{rst_stream, none, 0, big_endian(8)}}, protocol_error},
      {"6.2: a head that is interrupted",
       {{headers, none, 1, call_head()}, {data, none, 1, "x"}},
       protocol_error},
      {"6.4: a reset of a wrong length",
       {{headers, end_headers, 1, call_head()}, {rst_stream, none, 1, "123"}},
       frame_size_error},
      {"6.5: settings of one request",
       {{headers, end_headers, 1, call_head()}, {settings, none, 1, ""}},
       protocol_error},
      {"6.5: half a setting", {{settings, none, 0, "123"}}, frame_size_error},
      {"6.5: an acknowledgement with settings",
       {{settings, ack, 0, kSetting + big_endian(1)}},
       frame_size_error},
      {"6.5.2: a window that is too large",
       {{settings, none, 0, kSetting + big_endian(0x80000000)}},
       flow_control_error},
      {"6.5.2: a push that is neither on nor off",
       {{settings, none, 0, kPush + big_endian(2)}},
       protocol_error},
      {"6.5.2: frames shorter than all must take",
       {{settings, none, 0, kFrameSize + big_endian(16383)}},
       protocol_error},
      {"6.5.2: frames longer than there can be",
       {{settings, none, 0, kFrameSize + big_endian(1 << 24)}},
       protocol_error},
      {"6.6: a push by the client",
       {{headers, end_headers, 1, call_head()}, {push_promise, end_headers, 1, big_endian(2)}},
       protocol_error},
      {"6.7: a ping of one request", {{ping, none, 1, "12345678"}}, protocol_error},
      {"6.7: a ping of a wrong length", {{ping, none, 0, "1234"}}, frame_size_error},
      {"6.8: a farewell of one request",
       {{goaway, none, 1, big_endian(0) + big_endian(0)}},
       protocol_error},
      {"6.9: no more window", {{window_update, none, 0, big_endian(0)}}, protocol_error},
      {"6.9.1: more window than there can be",
       {{window_update, none, 0, big_endian(0x7fffffff)}},
       flow_control_error},
      {"6.9: a window of a wrong length", {{window_update, none, 0, "123"}}, frame_size_error},
      {"6.10: the rest of another head",
       {{headers, none, 1, call_head()}, {continuation, end_headers, 3, ""}},
       protocol_error},
      {"6.10: the rest of no request", {{continuation, end_headers, 0, ""}}, protocol_error},
      {"6.10: the rest of no head", {{continuation, end_headers, 1, "x"}}, protocol_error},
  };
  return kOffences;
}

class Http2FaultsTest : public SessionTest {
 protected:
  // The error with which the session has ended, if it has.
  std::optional<std::uint32_t> farewell() {
    for (const Frame& frame : written()) {
      if (frame.type == goaway) return frame.error_code();
    }
    return std::nullopt;
  }
  std::optional<std::uint32_t> reset() {
    for (const Frame& frame : written()) {
      if (frame.type == rst_stream) return frame.error_code();
    }
    return std::nullopt;
  }
};

// A current libnghttp2 keeps no priorities, and skips their frames unread.
bool is_ignored(const Frame& frame) {
  return frame.type == priority && nghttp2_version(0x014100) != nullptr;
}

TEST_F(Http2FaultsTest, EndTheConnectionWithTheirError) {
  for (const Offence& offence : offences()) {
    if (is_ignored(offence.frames.front())) continue;
    begin();
    ASSERT_TRUE(receive(offence.frames)) << offence.section;
    EXPECT_EQ(farewell(), std::optional<std::uint32_t>(offence.error)) << offence.section;
    EXPECT_TRUE(session_->is_over()) << offence.section;
    EXPECT_NE(session_->fault().find(nghttp2_http2_strerror(offence.error)), std::string::npos)
        << offence.section;
    for (const auto& request : requests_) EXPECT_FALSE(request->has_ended) << offence.section;
    session_.reset();
    for (const auto& request : requests_) EXPECT_TRUE(request->is_closed) << offence.section;
    requests_.clear();
  }
}

// What must end a request, and may end the connection with it (section 5.4.2).
TEST_F(Http2FaultsTest, EndTheRequestWithItsError) {
  const Frame head{headers, end_headers, 1, call_head()};
  const Frame request{headers, end_headers | end_stream, 1, call_head()};
  const std::vector<Offence> faults = {
      {"5.1: a body after the end", {request, {data, none, 1, "x"}}, stream_closed},
      {"5.1: a head after the end", {request, request}, stream_closed},
      {"6.9: no more window", {head, {window_update, none, 1, big_endian(0)}}, protocol_error},
      {"6.9.1: more window than there can be",
       {head, {window_update, none, 1, big_endian(0x7fffffff)}},
       flow_control_error},
      {"6.9.2: a window that settings make too large",
       {head,
        {window_update, none, 1, big_endian(0x7fffffff - 65535)},
        {settings, none, 0, kSetting + big_endian(65536)}},
       flow_control_error},
  };
  for (const Offence& fault : faults) {
    begin();
    ASSERT_TRUE(receive(fault.frames)) << fault.section;
    std::vector<std::uint32_t> errors;
    for (const Frame& frame : written()) {
      if (frame.type == rst_stream || frame.type == goaway) errors.push_back(frame.error_code());
    }
    EXPECT_EQ(errors, std::vector<std::uint32_t>{fault.error}) << fault.section;
    session_.reset();
    EXPECT_TRUE(requests_.back()->is_closed) << fault.section;
  }
}

// Section 5.1: the client may not know yet that its request is over. What it sent takes no room.
TEST_F(Http2FaultsTest, WhatComesForARequestThatIsOverIsPassedOver) {
  begin({.connection_window_bytes = 100'000});
  ASSERT_TRUE(receive({{headers, end_headers, 1, call_head()}}));
  requests_.at(0)->respond_and_finish({{":status", "200"}});
  written();
  ASSERT_TRUE(requests_[0]->is_closed);
  for (int i = 0; i < 20; ++i) {
    ASSERT_TRUE(receive({{data, none, 1, std::string(16'000, 'x')}}));
    EXPECT_EQ(farewell(), std::nullopt);
  }
  ASSERT_TRUE(receive({{headers, end_headers | end_stream, 1, literal("x", "y")},
                       {window_update, none, 1, big_endian(1)},
                       {rst_stream, none, 1, big_endian(8)},
                       {headers, end_headers | end_stream, 3, call_head()}}));
  EXPECT_EQ(requests_.size(), 2U);
  EXPECT_TRUE(requests_.back()->has_ended);
}

// Section 5.1 forbids these frames, but gRPC's C core sends them, and etcd passes them over.
TEST_F(Http2FaultsTest, ResetsAndWindowsOfUnopenedRequestsArePassedOverInAnyPieces) {
  const std::string like_a_reset = Frame{rst_stream, none, 99, big_endian(8)}.encoded();
  const std::string bytes = concatenated({{rst_stream, none, 1, big_endian(8)},
                                          {headers, none, 3, call_head()},
                                          {continuation, end_headers, 3, ""},
                                          {window_update, none, 5, big_endian(1)},
                                          {rst_stream, none, 5, big_endian(8)},
                                          {data, end_stream, 3, like_a_reset},
                                          {rst_stream, none, 0x80000007, big_endian(8)},
                                          {headers, end_headers, 9, call_head()},
                                          {rst_stream, none, 9, big_endian(8)}});
  for (std::size_t first = 0; first < bytes.size(); ++first) {
    for (const std::size_t piece : {1U, 2U, 5U, 9U, 13U, 1000U}) {
      SCOPED_TRACE(::testing::Message() << first << " bytes, and then " << piece << " at a time");
      begin();
      requests_.clear();
      resets_ = 0;
      ASSERT_TRUE(receive(bytes.substr(0, first)));
      for (std::size_t at = first; at < bytes.size(); at += piece) {
        ASSERT_TRUE(receive(bytes.substr(at, piece)));
      }
      ASSERT_EQ(farewell(), std::nullopt);
      ASSERT_EQ(requests_.size(), 2U);
      ASSERT_EQ(requests_[0]->body, like_a_reset);
      ASSERT_TRUE(requests_[0]->has_ended && !requests_[0]->is_closed);
      ASSERT_TRUE(requests_[1]->is_closed);
      ASSERT_EQ(resets_, 4);
    }
  }
}

TEST_F(Http2FaultsTest, ResetsAfterGoingAwayLeaveTheOpenRequestsAlone) {
  begin();
  ASSERT_TRUE(receive({{headers, end_headers, 1, call_head()}}));
  session_->go_away();
  ASSERT_EQ(farewell(), std::optional<std::uint32_t>(no_error));
  ASSERT_TRUE(receive({{headers, end_headers, 3, call_head()},
                       {rst_stream, none, 3, big_endian(8)},
                       {rst_stream, none, 5, big_endian(8)},
                       {data, end_stream, 1, "x"}}));
  EXPECT_EQ(farewell(), std::nullopt);
  EXPECT_TRUE(requests_.at(0)->has_ended);
  EXPECT_EQ(session_->fault(), "");
}

TEST_F(Http2FaultsTest, AResetDoesNotStandInForTheFirstSettings) {
  session_ = std::make_unique<Http2Session>(Http2Session::Limits(), *this);
  ASSERT_TRUE(receive(std::string(kPreface) + Frame{rst_stream, none, 1, big_endian(8)}.encoded()));
  EXPECT_EQ(farewell(), std::optional<std::uint32_t>(protocol_error));
}

TEST_F(Http2FaultsTest, AnotherProtocolIsNotTaken) {
  for (const char* text : {"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n", "\x16\x03\x01\x02"}) {
    session_ = std::make_unique<Http2Session>(Http2Session::Limits(), *this);
    EXPECT_FALSE(receive(text));
  }
}

// Section 8.1.1: only the request ends.
TEST_F(Http2FaultsTest, AMalformedRequestIsReset) {
  begin();
  std::uint32_t stream = 1;
  for (const std::string& head :
       {std::string("\x83\x86"), "\x83\x83\x86" + literal(":path", "/"),
        call_head(literal("Upper", "case")), call_head(literal(":late", "x")),
        call_head(literal("connection", "close")), call_head(literal("te", "gzip")),
        call_head(literal("x", "a\nb")), call_head(literal("content-length", "1 2"))}) {
    ASSERT_TRUE(receive({{headers, end_headers | end_stream, stream, head}}));
    EXPECT_EQ(reset(), std::optional<std::uint32_t>(protocol_error)) << stream;
    stream += 2;
  }
  EXPECT_TRUE(requests_.empty());
  ASSERT_TRUE(receive({{headers, end_headers | end_stream, stream, call_head()}}));
  EXPECT_EQ(requests_.size(), 1U);
}

// Section 8.1.1, and 8.1 of trailers.
TEST_F(Http2FaultsTest, ABodyOfAnotherLengthThanToldIsReset) {
  begin();
  const std::string head = call_head(literal("content-length", "3"));
  std::uint32_t stream = 1;
  for (const char* body : {"12", "1234"}) {
    ASSERT_TRUE(receive({{headers, end_headers, stream, head}, {data, end_stream, stream, body}}));
    EXPECT_EQ(reset(), std::optional<std::uint32_t>(protocol_error)) << body;
    EXPECT_FALSE(requests_.back()->has_ended);
    stream += 2;
  }
  ASSERT_TRUE(receive({{headers, end_headers, stream, head}, {data, end_stream, stream, "123"}}));
  EXPECT_TRUE(requests_.back()->has_ended);
  stream += 2;
  ASSERT_TRUE(receive({{headers, end_headers, stream, call_head()},
                       {headers, end_headers, stream, literal("trailer", "x")}}));
  EXPECT_EQ(reset(), std::optional<std::uint32_t>(protocol_error)) << "trailers end a request";
}

TEST_F(Http2FaultsTest, UnknownFramesAndSettingsArePassedOver) {
  begin();
  ASSERT_TRUE(receive({{static_cast<FrameType>(99), 255, 1, "anything"},
                       {settings, none, 0, std::string("\x7f\x7f", 2) + big_endian(1)},
                       {headers, end_headers, 1, call_head()}}));
  EXPECT_EQ(requests_.size(), 1U);
  EXPECT_EQ(farewell(), std::nullopt);
}

TEST_F(Http2FaultsTest, MoreThanTheWindowIsNotTaken) {
  begin({.stream_window_bytes = 65535, .connection_window_bytes = 1 << 20});
  ASSERT_TRUE(receive({{headers, end_headers, 1, call_head()}}));
  for (int i = 0; i < 5; ++i) ASSERT_TRUE(receive({{data, none, 1, std::string(16'000, 'x')}}));
  // A current libnghttp2 ends the whole connection.
  EXPECT_EQ(nghttp2_version(0x014300) != nullptr ? farewell() : reset(),
            std::optional<std::uint32_t>(flow_control_error));
  EXPECT_LT(requests_[0]->body.size(), 65535U + 16384U);
}

TEST_F(Http2FaultsTest, ALongHeadIsToldOfAndNotKept) {
  begin({.header_bytes_max = 1000});
  std::string more;
  for (int i = 0; i < 20; ++i) more += literal("x-" + std::to_string(i), std::string(100, 'x'));
  ASSERT_TRUE(receive({{headers, end_headers, 1, call_head(more)}}));
  ASSERT_EQ(requests_.size(), 1U);
  EXPECT_TRUE(requests_[0]->is_too_long);
  EXPECT_EQ(requests_[0]->path, "/service/Method");
}

// A head without an end.
TEST_F(Http2FaultsTest, AFloodOfContinuationsEndsTheConnection) {
  begin();
  bool goes_on = receive({{headers, none, 1, call_head()}});
  int sent = 0;
  for (; goes_on && !session_->is_over() && sent < 1000; ++sent) {
    goes_on = receive({{continuation, none, 1, literal("x", "y")}});
    written();
  }
  EXPECT_LT(sent, 50);
  EXPECT_TRUE(requests_.empty());
}

// Requests that are taken back at once cost the server more than the client. The host counts them.
TEST_F(Http2FaultsTest, AfterARefusalNoRequestIsOpened) {
  begin();
  const std::vector<Frame> taken_back = {{headers, end_headers | end_stream, 1, call_head()},
                                         {rst_stream, none, 1, big_endian(8)}};
  ASSERT_TRUE(receive(taken_back));
  EXPECT_EQ(resets_, 1);
  EXPECT_TRUE(requests_.at(0)->is_closed);
  session_->refuse("too_many_resets");
  ASSERT_TRUE(receive({{headers, end_headers | end_stream, 3, call_head()}}));
  EXPECT_EQ(requests_.size(), 1U);
  EXPECT_EQ(farewell(), std::optional<std::uint32_t>(enhance_your_calm));
}

// A client that asks and asks, and never reads.
TEST_F(Http2FaultsTest, AFloodOfPingsWithoutReadingIsNotTaken) {
  begin();
  int sent = 0;
  while (sent < 100'000 && receive({{ping, none, 0, "12345678"}})) ++sent;
  EXPECT_LT(sent, 10'000);
}

TEST_F(Http2FaultsTest, WhatIsHeldForARequestIsCountedUntilItEnds) {
  begin();
  ASSERT_TRUE(receive({{headers, end_headers | end_stream, 1, call_head()}}));
  requests_[0]->respond({{":status", "200"}});
  requests_[0]->send(std::string(200'000, 'x'));
  EXPECT_GT(session_->holdings().retained_bytes, 0U);
  EXPECT_GE(session_->holdings().unsent_bytes, 200'000U);
  ASSERT_TRUE(receive({{rst_stream, none, 1, big_endian(8)}}));
  EXPECT_EQ(session_->holdings().retained_bytes, 0U);
  EXPECT_EQ(session_->holdings().unsent_bytes, 0U);
}

TEST_F(Http2FaultsTest, RequestsThatEndUnconsumedDoNotUseUpTheWindow) {
  begin({.connection_window_bytes = 100'000});
  for (std::uint32_t stream = 1; stream < 40; stream += 2) {
    ASSERT_TRUE(receive({{headers, end_headers, stream, call_head()},
                         {data, none, stream, std::string(16'000, 'x')},
                         {rst_stream, none, stream, big_endian(8)}}));
    ASSERT_EQ(farewell(), std::nullopt);
    EXPECT_EQ(requests_.back()->body.size(), 16'000U);
  }
}

std::vector<Frame> opening_frames(std::uint32_t streams) {
  std::vector<Frame> frames;
  frames.reserve(streams);
  for (std::uint32_t i = 0; i < streams; ++i) {
    frames.push_back({headers, end_headers, 2 * i + 1, call_head()});
  }
  return frames;
}

TEST_F(Http2FaultsTest, FramesThatConcernAllStreamsMustNotComeInMasses) {
  for (const Frame& frame : {Frame{settings, none, 0, kSetting + big_endian(5)},
                             Frame{priority, none, 1, big_endian(0x80000000) + "x"}}) {
    if (is_ignored(frame)) continue;
    begin();
    ASSERT_TRUE(receive(opening_frames(1000)));
    for (int read = 0; read < 5; ++read) {
      ASSERT_TRUE(receive(std::vector<Frame>(100, frame)));
      ASSERT_EQ(farewell(), std::nullopt);
    }
    std::vector<Frame> mass(300, frame);
    mass.push_back({rst_stream, none, 1999, big_endian(8)});
    ASSERT_TRUE(receive(mass));
    EXPECT_FALSE(requests_.back()->is_closed) << "the rest is not looked at";
    EXPECT_EQ(farewell(), std::optional<std::uint32_t>(enhance_your_calm));
  }
}

TEST_F(Http2FaultsTest, ManyStreamsMayHaveWeightsButNotDependOnEachOther) {
  constexpr std::uint8_t kFlags = end_headers | 0x20;  // with a priority
  begin();
  ASSERT_TRUE(receive(opening_frames(1001)));
  ASSERT_TRUE(receive({{headers, kFlags, 2003, big_endian(0) + "x" + call_head()}}));
  ASSERT_EQ(farewell(), std::nullopt);
  ASSERT_TRUE(receive({{headers, kFlags, 2005, big_endian(2003) + "x" + call_head()}}));
  EXPECT_EQ(farewell(), std::optional<std::uint32_t>(enhance_your_calm));
  EXPECT_EQ(requests_.size(), 1002U);
}

// The line break at the end of the field would reset the request.
TEST_F(Http2FaultsTest, FieldsPastTheLimitAreNotReadThrough) {
  begin({.header_bytes_max = 100});
  const std::string field = literal("a", std::string(100, 'x') + "\n");
  ASSERT_TRUE(receive({{headers, end_headers, 1, call_head(field)}}));
  ASSERT_EQ(requests_.size(), 1U);
  EXPECT_TRUE(requests_[0]->is_too_long);
}

TEST_F(Http2FaultsTest, WhoIsRefusedReadsWhy) {
  begin();
  ASSERT_TRUE(receive({{headers, end_headers, 1, call_head()}}));
  session_->refuse("too_many_pings");
  EXPECT_FALSE(session_->is_over());
  const std::vector<Frame> frames = written();
  ASSERT_EQ(frames.size(), 1U);
  EXPECT_EQ(frames[0].error_code(), enhance_your_calm);
  EXPECT_TRUE(frames[0].payload.ends_with("too_many_pings"));
  EXPECT_TRUE(session_->is_over());
}

}  // namespace
}  // namespace conclave::front
