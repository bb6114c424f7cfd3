// permit_holder SEMAPHORE leased|durable ENDPOINT...: gets a permit for the run "job", stores how
// far the run has come, prints its lease, and holds the permit until it is killed.

#include <cstdio>
#include <string>
#include <string_view>
#include <vector>

#include <unistd.h>

#include "conclave/base/check.h"
#include "conclave/client/client.h"
#include "conclave/semaphore/semaphore.h"

#include "tests/support/test_namespace.h"

int main(int argc, char** argv) {
  using namespace conclave;
  const std::vector<std::string> words(argv + 1, argv + argc);
  CONCLAVE_CHECK(words.size() >= 3, "permit_holder SEMAPHORE leased|durable ENDPOINT...");
  Client client = Client::connect(test::client_options({words.begin() + 2, words.end()})).value();
  Session session = Session::open(client, {.ttl = std::chrono::seconds(1)}).value();
  Semaphore semaphore(session, words[0]);
  Permit permit = semaphore.acquire({.id = "job", .durable = words[1] == "durable"}).value();
  CONCLAVE_CHECK(permit.save_checkpoint("half").has_value(), "no checkpoint was saved");
  std::printf("lease %lld\n", static_cast<long long>(session.lease()));
  std::fflush(stdout);
  for (;;) pause();
}
