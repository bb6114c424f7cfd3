#include "conclave/setup/diagnosis.h"

#include <chrono>
#include <thread>
#include <utility>
#include <vector>

#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/client/api_call.h"
#include "conclave/runner/guardian/notice.h"
#include "conclave/runner/health/probe.h"
#include "conclave/setup/changes.h"

namespace conclave::setup {
namespace {

constexpr Duration kProbeTimeout = std::chrono::seconds(2);
constexpr Duration kStartTime = std::chrono::seconds(20);

Result<void> probe(const std::string& address, Duration timeout = {}) {
  const Result<ProbeTarget> target = ProbeTarget::parse(address);
  const Result<Probe> made = target ? Probe::make(*target) : target.error();
  if (!made) return made.error();
  for (const Instant end = BootClock::now() + timeout;;) {
    Result<void> result = made->run(kProbeTimeout, {});
    if (result || BootClock::now() >= end) return result;
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
}

// A sentence for each member that cannot be reached at this URL.
std::vector<std::string> closed_ports(const Site& site, Url (Member::*url)() const) {
  std::vector<std::string> closed;
  for (const Member& member : site.members) {
    const std::string address = (member.*url)().address();
    const Result<void> open = probe("tcp://" + address);
    if (open) continue;
    closed.push_back(formatted(
        "the member {} at {} is not started yet, or its address is wrong or its port blocked ({})",
        member.name, address, open.error().message));
  }
  return closed;
}

bool leaves_majority(const Site& site, const std::vector<std::string>& closed) {
  return 2 * closed.size() < site.members.size();
}

constexpr char kOtherCauses[] =
    "check that the members reach each other's peer port, that all clocks are right, and that all "
    "bundles are from one directory and not revoked; journalctl -u conclaved on a member says more";

void print_server_log(std::time_t since) {
  // Ignore errors, as on a host without a journal. The caller still reports its own error.
  static_cast<void>(
      carry_out({RunProgram{{"journalctl", "--unit=conclaved", "--since=@" + std::to_string(since),
                             "--lines=12", "--output=cat", "--no-pager", "--quiet"}}},
                false));
}

Error not_started(std::time_t since) {
  print_server_log(since);
  return {Errc::io, "the server has not started; the end of its log is shown above"};
}

}  // namespace

ClientOptions options_of(const Site& site, const std::filesystem::path& directory,
                         const std::string& stem) {
  return {.endpoints = site.endpoints(),
          .tls = {.ca_file = directory / "ca.pem",
                  .cert_file = directory / (stem + ".pem"),
                  .key_file = directory / (stem + ".key")}};
}

bool is_open(const Url& url) {
  return probe("tcp://" + url.address()).has_value();
}

Error with_cause(Error error, const Site& site) {
  if (error.code != Errc::unavailable && error.code != Errc::timed_out &&
      error.code != Errc::unknown_outcome)
    return error;
  const std::vector<std::string> closed = closed_ports(site, &Member::client_url);
  error.message =
      "the cluster does not answer: " +
      (leaves_majority(site, closed) ? error.message + "; " + kOtherCauses : joined(closed, "; "));
  return error;
}

Result<void> try_member(const Bundle& bundle, std::time_t began) {
  const Member& own = *bundle.site.find(bundle.name);
  if (!probe("tcp://" + own.peer_url().address(), kStartTime)) return not_started(began);
  const std::vector<std::string> closed = closed_ports(bundle.site, &Member::peer_url);
  for (const std::string& line : closed) tell(false, line);
  // A new cluster forms only once all members run, so wait only briefly if some are down.
  const Duration timeout = closed.empty() || bundle.site.has_changed ? kStartTime : kProbeTimeout;
  if (leaves_majority(bundle.site, closed) &&
      probe(own.metrics_url().text() + "/health", timeout)) {
    tell(false, "The member " + own.name + " is healthy.");
    return {};
  }
  if (!is_open(own.peer_url())) return not_started(began);
  if (!closed.empty()) {
    tell(false, "The member " + own.name + " runs, and waits for the other members.");
    return {};
  }
  print_server_log(began);
  return Error{Errc::unavailable,
               std::string("the server runs, but has not joined the cluster: ") + kOtherCauses};
}

Result<bool> try_restored_member(const Url& port, const std::optional<Url>& metrics,
                                 std::time_t began) {
  if (!probe("tcp://" + port.address(), kStartTime)) return not_started(began);
  // Keep this wait short. The first restored member has no quorum until the others are restored.
  constexpr Duration kElectionTime = std::chrono::seconds(6);
  if (metrics && probe(metrics->text() + "/health", kElectionTime)) return true;
  if (!is_open(port)) return not_started(began);
  return false;
}

Result<void> try_client(const Bundle& bundle, const ClientOptions& options) {
  Result<Client> client = Client::connect(options);
  if (!client) return client.error();
  if (const auto response = client->txn(Txn()); !response)
    return with_cause(response.error(), bundle.site);
  for (const Permission& permission : bundle.permissions) {
    // The store checks permissions for both branches, but runs only the first, which only reads.
    Txn txn;
    if (permission.reads) txn.success.emplace_back(Get{.key = permission.key, .count_only = true});
    if (permission.writes) txn.failure.emplace_back(Put{.key = permission.key});
    const Result<TxnResult> response = client->txn(std::move(txn));
    if (response) continue;
    if (response.error().code != Errc::permission_denied)
      return with_cause(response.error(), bundle.site);
    return Error{Errc::permission_denied, bundle.name + " lacks the permission " +
                                              permission.text() +
                                              "; repeat conclave setup client with its --for"};
  }
  // Contact every member, so that each sees the new certificate and stops warning of the old one.
  for (const std::string& endpoint : options.endpoints) {
    static_cast<void>(client::call_at<api::StatusCall>(*client, endpoint, {},
                                                       {.timeout = std::chrono::seconds(2)}));
  }
  for (const std::string& line : closed_ports(bundle.site, &Member::client_url))
    remark("warning: " + line);
  tell(false, "The cluster accepts " + bundle.name + " with its rights.");
  return {};
}

}  // namespace conclave::setup
