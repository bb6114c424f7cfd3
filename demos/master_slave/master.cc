#include <atomic>
#include <chrono>
#include <thread>

#include "conclave/base/stop.h"
#include "conclave/client/client.h"
#include "conclave/election/election.h"
#include "conclave/master_slave/report.h"
#include "conclave/master_slave/roles.h"
#include "conclave/play/lines.h"
#include "conclave/session/session.h"

namespace master_slave {
namespace {

using namespace std::chrono_literals;
using conclave::Client;
using conclave::Election;
using conclave::Leadership;
using conclave::Result;
using conclave::Session;
using play::LineClient;
using play::LineServer;

class Master {
 public:
  Master(std::string name, Client& client, LineServer& heartbeats, std::string resource)
      : name_(std::move(name)),
        client_(client),
        address_(heartbeats.address()),
        resource_(std::move(resource)),
        answering_([this, &heartbeats](const std::stop_token& stop) {
          heartbeats.serve([this](const std::string&) { return answer_to_slave(); }, stop);
        }) {}

  // If the master loses its term, it campaigns again in the same session; if it loses the session,
  // it opens a new one.
  void run(const std::stop_token& stop) {
    while (!stop.stop_requested()) {
      Result<Session> session = Session::open(client_, {.ttl = kSessionTtl}, stop);
      if (!session) {
        rest_after(session.error());
        continue;
      }
      Election election(*session, kElectionName);
      while (session->valid() && !stop.stop_requested()) {
        report("campaigns");
        Result<Leadership> term = election.campaign(address_, stop);
        if (!term) {
          if (!stop.stop_requested()) rest_after(term.error());
          continue;
        }
        lead(*term, stop);
      }
    }
  }

 private:
  // Returns when the term has ended. The destructor of `term` then resigns.
  void lead(Leadership& term, const std::stop_token& stop) {
    const std::int64_t fence = term.fence().revision;
    report("leads", fence);
    leading_fence_ = fence;
    std::string reason = "asked to stop";
    while (!stop.stop_requested()) {
      if (!term.valid()) {
        reason = "its session is over";
        break;
      }
      // This process may be paused for long before the write arrives, and another may lead by then.
      // No check on this side can prevent that; the resource refuses the write by its fence.
      report("prepares", fence, ++number_);
      std::this_thread::sleep_for(80ms);
      if (const Result<std::string> answer = write(fence); answer && *answer == "refused") {
        reason = "a newer leader has written";
        break;
      } else if (!answer) {
        report("error", answer.error().message);
      }
    }
    leading_fence_ = 0;
    report("steps_down", fence, reason);
  }

  Result<std::string> write(std::int64_t fence) {
    return resource_.ask(name_ + " " + std::to_string(fence) + " " + std::to_string(number_), 2s);
  }

  // Called on the thread that answers the slaves.
  std::string answer_to_slave() const { return "fence " + std::to_string(leading_fence_); }

  static void rest_after(const conclave::Error& error) {
    report("error", error.message);
    std::this_thread::sleep_for(200ms);
  }

  const std::string name_;
  Client& client_;
  const std::string address_;
  LineClient resource_;
  std::int64_t number_ = 0;
  std::atomic<std::int64_t> leading_fence_ = 0;  // 0: does not lead
  std::jthread answering_;                       // last: ends before what it uses
};

}  // namespace

int run_master(const std::string& name, const std::string& endpoints, const std::string& resource) {
  const std::stop_token stop = conclave::stop_on_signals();
  Result<LineServer> heartbeats = LineServer::listen();
  Result<Client> client = Client::connect({.endpoints = play::split(endpoints, ',')});
  if (!heartbeats || !client) {
    report("error", (heartbeats ? client.error() : heartbeats.error()).message);
    return 1;
  }
  report("listens", heartbeats->address());

  Master(name, *client, *heartbeats, resource).run(stop);
  return 0;
}

}  // namespace master_slave
