// Uses the declarations that release 0.4 added, on a server of its own.

#include <chrono>
#include <cstdio>
#include <stdexcept>
#include <string>

#include <boost/asio/use_future.hpp>
#include <conclave/client/client.h>
#include <conclave/election/candidate.h>
#include <conclave/embedded/server.h>
#include <conclave/lock/mutex.h>
#include <conclave/registry/directory.h>
#include <conclave/registry/registry.h>
#include <conclave/session/asio.h>

namespace {

using namespace conclave;
using namespace std::chrono_literals;
using boost::asio::use_future;

void expect(bool holds, const char* what) {
  if (!holds) throw std::runtime_error(what);
}

void use_reasons_of_loss(Client& client) {
  Session session = Session::open(client, {.ttl = 60s}).value();
  const Lock lock = Mutex(session, "deploy").acquire().value();
  expect(!lock.why_lost() && !session.why_lost(), "nothing is lost yet");
  expect(session.next_state(SessionState::jeopardy).value() == SessionState::safe, "it is safe");
  auto next = async_next_state(session, SessionState::safe, use_future);
  expect(session.close().has_value(), "the session closes");
  next.wait();
  expect(session.why_lost().has_value() && !lock.valid(), "the lock goes with it");
}

void use_registry(Client& client) {
  Registry registry = Registry::open(client).value();
  Registration web =
      registry
          .announce({.service = "web", .id = "one", .address = "127.0.0.1:80", .check_failure = ""})
          .value();
  expect(async_wait_registered(web, use_future).get().has_value(), "it is registered");
  const Directory directory =
      Directory::open(client, {.open_timeout = 60s, .is_for_gateway = true}).value();
  expect(directory.view()->service("web")->available().size() == 1, "a gateway sees it");
  expect(async_withdraw(web, use_future).get().has_value(), "it is withdrawn");
  expect(async_close_registry(registry, use_future).get().has_value(), "the registry closes");
}

void use_election(Client& client) {
  CandidateOptions options;
  options.copies = 2;
  options.detach = [](const std::stop_token&) { return Result<void>(); };
  options.failsafe_address = "127.0.0.1:7000";
  const ElectionStatus status = Election::status(client, "db").value();
  expect(status.copies == 0 && !status.lacks_successor && !status.failsafe, "it is empty");
  expect(Election::list_finished(client).value().empty(), "no election has finished");
  expect(Election::force_forget(client, "db", "a").error().code == Errc::not_found,
         "nobody is remembered");
  expect(!Election::step_down(client, "db", {.drained_host = "127.0.0.1"}), "nobody leads");
}

}  // namespace

int main(int argc, char** argv) try {
  if (argc != 2) return std::puts("usage: program DATA_DIR"), 2;
  const EmbeddedServer server = EmbeddedServer::start({"embedded", argv[1]}).value();
  Client client = Client::connect({.endpoints = server.endpoints(),
                                   .request_timeout = 60s,
                                   .on_clusters_differ = [](const std::string&) {}})
                      .value();
  use_reasons_of_loss(client);
  use_registry(client);
  use_election(client);
  return 0;
} catch (const std::exception& failure) {
  std::printf("failed: %s\n", failure.what());
  return 1;
}
