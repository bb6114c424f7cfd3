// Waits until three of these programs have arrived; then all three exit. Later arrivals form the
// next group. This is a recipe of one's own, which docs/library.md explains.

#include <iostream>
#include <string>

#include <conclave/base/bytes.h>
#include <conclave/base/retry.h>
#include <conclave/client/txn.h>
#include <conclave/session/session.h>

using namespace conclave;

constexpr char kPrefix[] = "barrier/";
constexpr std::size_t kGroupSize = 3;

// Returns whether this participant may pass. It is safe to repeat this after any failure.
Result<bool> try_to_pass(Client& client, const Session& session) {
  // If this process dies, its key expires with the lease, and no longer counts.
  const std::string mine = kPrefix + hex(static_cast<std::uint64_t>(session.lease()));
  const Put join{.key = mine, .value = "waiting", .lease = session.lease()};
  auto joined = client.txn().when(absent(mine)).then(join).commit();
  if (!joined) return joined.error();
  auto all = client.get({.key = kPrefix,
                         .range_end = prefix_end(kPrefix),
                         .sort_order = SortOrder::ascending,
                         .sort_target = SortTarget::create_revision});
  if (!all) return all.error();

  // One transaction lets the oldest waiters pass, unless one of them has gone or passed meanwhile.
  // Each finds the result in its own key, at any time while its session lives.
  Txn open;
  for (const KeyValue& kv : all->kvs) {
    if (kv.key == mine && kv.value == "passed") return true;
    if (kv.value != "waiting" || open.success.size() == kGroupSize) continue;
    open.compares.push_back(modified_at(kv.key, kv.mod_revision));
    open.success.emplace_back(Put{.key = kv.key, .value = "passed", .ignore_lease = true});
  }
  if (open.success.size() == kGroupSize) {
    if (auto opened = client.txn(open); !opened) return opened.error();
  }

  // Waits for a change since the read, such as that transaction. None can be missed.
  Watcher changes = client.watch(
      {.key = kPrefix, .range_end = prefix_end(kPrefix), .start_revision = all->revision + 1});
  auto notice = changes.next(session.lost());
  if (notice && notice->kind == WatchNotice::Kind::created) notice = changes.next(session.lost());
  if (!notice) return notice.error();
  return false;
}

Result<void> pass_barrier(const std::string& endpoint) {
  auto client = Client::connect({.endpoints = {endpoint}});
  if (!client) return client.error();
  auto session = Session::open(*client);
  if (!session) return session.error();
  for (;;) {
    auto passed = try_to_pass(*client, *session);
    if (passed && *passed) return {};
    if (auto loss = session->why_lost()) return *loss;
    if (!passed && retry_advice(passed.error()) == RetryAdvice::do_not_retry) return passed.error();
  }
}

int main(int argc, char** argv) {
  if (argc != 2) {
    std::cerr << "usage: barrier ENDPOINT\n";
    return 2;
  }
  const auto done = pass_barrier(argv[1]);
  if (!done) std::cerr << done.error().message << "\n";
  return done ? 0 : 1;
}
