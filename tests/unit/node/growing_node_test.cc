// Nodes in one process, with real links between them.

#include <future>
#include <memory>
#include <optional>
#include <string>

#include <gtest/gtest.h>

#include "conclave/node/node.h"

#include "tests/support/process.h"
#include "tests/support/refusals.h"

namespace conclave::server {
namespace {

using api::Refusal;

TEST(GrowingNodeTest, AMemberAloneListensOnceAnotherIsAdded) {
  const test::TempDir dir;
  const auto options_of = [&](const std::string& name) {
    NodeOptions options;
    options.name = name;
    options.data_dir = dir.path() / name;
    options.peer_urls = {"http://127.0.0.1:" + std::to_string(test::free_port())};
    options.listen_peer_urls = options.peer_urls;
    options.listens_only_for_others = true;
    return options;
  };
  const NodeOptions first = options_of("a");
  auto a = Node::start(first, [](const Error&) {});
  ASSERT_TRUE(a) << a.error().message;
  ASSERT_TRUE(test::wait_until([&] { return (*a)->is_ready(); }));

  NodeOptions second = options_of("b");
  etcdserverpb::MemberAddRequest request;
  request.add_peerurls(second.peer_urls.front());
  etcdserverpb::MemberAddResponse response;
  std::promise<std::optional<Refusal>> added;
  (*a)->submit(api::MemberAddCall{{&request, &response}},
               [&added](auto outcome) { added.set_value(test::refusal_in(outcome)); });
  ASSERT_EQ(added.get_future().get(), std::nullopt);

  second.joins = true;
  second.initial_cluster = {{"a", first.peer_urls}, {"b", second.peer_urls}};
  std::unique_ptr<Node> b;
  ASSERT_TRUE(test::wait_until([&] {
    auto started = Node::start(second, [](const Error&) {});
    if (started) b = *std::move(started);
    return b != nullptr;
  }));
  EXPECT_TRUE(test::wait_until([&] { return b->is_ready() && (*a)->is_ready(); }));
}

}  // namespace
}  // namespace conclave::server
