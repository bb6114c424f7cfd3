#include "conclave/front/grpc/grpc_frame.h"

#include <vector>

#include <gtest/gtest.h>

#include "conclave/api/rpc.pb.h"

namespace conclave::front {
namespace {

using Messages = std::vector<std::string>;

Messages take(Deframer& deframer, std::string bytes) {
  Messages messages;
  deframer.add(bytes);
  while (const auto message = deframer.next()) messages.emplace_back(message->bytes);
  deframer.keep();
  bytes.assign(bytes.size(), '?');  // the caller's buffer has other uses now
  return messages;
}

std::string frame(const std::string& message) {
  return frame_head(message.size()) + message;
}

TEST(Deframer, FindsMessagesHoweverTheyArrive) {
  const Messages messages{"one", "", std::string(1000, 'x'), "four"};
  std::string bytes;
  for (const std::string& message : messages) bytes += frame(message);
  for (std::size_t piece = 1; piece <= bytes.size(); ++piece) {
    Deframer deframer(1000);
    Messages found;
    for (std::size_t at = 0; at < bytes.size(); at += piece) {
      for (std::string& message : take(deframer, bytes.substr(at, piece))) {
        found.push_back(std::move(message));
      }
    }
    ASSERT_EQ(found, messages) << piece;
    EXPECT_FALSE(deframer.has_rest());
  }
}

TEST(Deframer, KeepsWhatIsNotAskedFor) {
  Deframer deframer(100);
  const std::string bytes = frame("one") + frame("two") + "\0";
  deframer.add(bytes);
  EXPECT_EQ(deframer.next()->bytes, "one");
  deframer.keep();
  EXPECT_TRUE(deframer.has_rest());
  EXPECT_EQ(take(deframer, frame("three")), (Messages{"two", "three"}));
}

TEST(Deframer, TellsWhichAreCompressed) {
  Deframer deframer(100);
  const std::string bytes = frame("one") + std::string("\1\0\0\0\1x", 6) + frame("two");
  deframer.add(bytes);
  for (const bool is_compressed : {false, true, false}) {
    const auto message = deframer.next();
    ASSERT_TRUE(message);
    EXPECT_EQ(message->is_compressed, is_compressed);
  }
}

TEST(Deframer, ALongMessageIsKnownFromItsFrame) {
  Deframer deframer(100);
  EXPECT_EQ(take(deframer, frame_head(100)), Messages());
  EXPECT_FALSE(deframer.is_too_long());
  EXPECT_EQ(take(deframer, std::string(100, 'x') + frame_head(101)).size(), 1U);
  EXPECT_TRUE(deframer.is_too_long());
  EXPECT_EQ(take(deframer, std::string(101, 'x')), Messages());
}

TEST(Deframer, ReadsWhatIsFramed) {
  etcdserverpb::PutRequest request;
  request.set_value(std::string(70'000, 'v'));
  Deframer deframer(100'000);
  EXPECT_EQ(take(deframer, framed(request)), Messages{request.SerializeAsString()});
}

}  // namespace
}  // namespace conclave::front
