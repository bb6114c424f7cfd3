#include "conclave/front/http/outgoing_body.h"

#include <gtest/gtest.h>

namespace conclave::front {
namespace {

TEST(OutgoingBody, GivesItsBytesInOrderInAnyParts) {
  const auto shared = std::make_shared<const std::string>("shared");
  const auto empty = std::make_shared<const std::string>();
  for (std::size_t part = 1; part < 30; ++part) {
    OutgoingBody body;
    body.add("one ");
    body.add("");
    body.add("two ", shared);
    body.add("", shared);
    body.add(" three", empty);
    std::string taken;
    while (body.size() > 0) body.take(std::min(part, body.size()), taken);
    EXPECT_EQ(taken, "one two sharedshared three");
  }
  EXPECT_EQ(shared.use_count(), 1);
}

TEST(OutgoingBody, LetsGoOfWhatIsSentThoughMoreComes) {
  OutgoingBody body;
  std::weak_ptr<const std::string> first;
  {
    const auto bytes = std::make_shared<const std::string>("0123456789");
    first = bytes;
    body.add("", bytes);
  }
  std::string taken;
  for (int i = 0; i < 5000; ++i) {
    body.add("0123456789");
    body.take(10, taken);
  }
  EXPECT_TRUE(first.expired());
  EXPECT_EQ(body.size(), 10U);
  EXPECT_EQ(taken.size(), 50'000U);
}

}  // namespace
}  // namespace conclave::front
