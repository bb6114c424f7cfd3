// Holds the four shards of the group "work" until it is killed. The command has no verb for that.

#include <chrono>
#include <cstdio>
#include <vector>

#include <conclave/client/client.h>
#include <conclave/shards/shard_member.h>

int main(int argc, char** argv) {
  using namespace conclave;
  using namespace std::chrono_literals;
  if (argc != 2) return std::puts("usage: shard_holder ENDPOINT"), 2;
  Client client = Client::connect({.endpoints = {argv[1]}}).value();
  Session session = Session::open(client, {.ttl = 24h}).value();
  const ShardMember member =
      ShardMember::join(session, "work", {.shards = 4, .name = "first", .join_delay = 0ms}).value();
  for (std::vector<OwnedShard> owned;; owned = member.next(owned).value()) {
    std::printf("%zu shards\n", owned.size());
    std::fflush(stdout);
  }
}
