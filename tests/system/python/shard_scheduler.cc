// A sharded scheduler for shards_test.py, with the loop of docs/library.md. Each step appends the
// shard, its fence and a time at which this process owned it to the file NAME.steps.

#include <chrono>
#include <cstdio>
#include <fstream>
#include <string>
#include <vector>

#include "conclave/client/client.h"
#include "conclave/client/environment.h"
#include "conclave/shards/shard_member.h"

int main(int argc, char** argv) {
  using namespace conclave;
  using namespace std::chrono_literals;
  if (argc != 5) return std::puts("usage: shard_scheduler NAME SHARDS TTL_S EVERY_MS"), 2;
  const std::string name = argv[1];
  const std::chrono::seconds ttl(std::stoi(argv[3]));
  const std::chrono::milliseconds every(std::stoi(argv[4]));
  Client client = Client::connect(client_options_from_environment().value()).value();
  Session session =
      Session::open(client, {.ttl = ttl, .open_timeout = 60s, .lasting = true}).value();
  ShardMember member =
      ShardMember::join(session, "mail",
                        {.shards = std::stoi(argv[2]), .name = name, .join_delay = 100ms})
          .value();
  for (std::ofstream steps(name + ".steps", std::ios::app);;) {
    const std::vector<OwnedShard> owned = member.shards();
    for (const OwnedShard& shard : owned) {
      if (shard.wanted) member.give_back(shard);
      const std::chrono::nanoseconds now = BootClock::now().time_since_epoch();
      if (member.owns(shard)) {
        steps << shard.number << ' ' << shard.fence.revision << ' ' << now.count() << '\n';
      }
    }
    steps.flush();
    const auto next = member.next(owned, {}, BootClock::now() + every);
    if (!next && next.error().code != Errc::timed_out) {
      return std::puts(next.error().message.c_str()), 1;
    }
  }
}
