#include "conclave/inspect/member_link.h"

#include <algorithm>
#include <chrono>

#include "conclave/base/bytes.h"
#include "conclave/base/os/this_machine.h"
#include "conclave/base/text/url.h"

namespace conclave::inspect {
namespace {

// With this many retries, a random load balancer misses a member in under 1 of 20,000 checks.
constexpr int kRetriesPerMember = 10;

bool means_own_host(const Url& url) {
  return is_loopback(url.host) || is_wildcard_host(url.host);
}

std::vector<std::string> alternatives_to(const std::string& url, const etcdserverpb::Member& member,
                                         const std::vector<std::string>& endpoints) {
  std::vector<std::string> all;
  const auto add = [&](const std::string& other) {
    if (other != url && std::ranges::count(all, other) == 0) all.push_back(other);
  };
  for (const std::string& other : member.clienturls()) add(other);
  // A member that listens on all addresses also serves that port on the host of its peer URL.
  if (Result<Url> guess = parse_url(url); guess && means_own_host(*guess)) {
    for (const std::string& peer_url : member.peerurls()) {
      const Result<Url> peer = parse_url(peer_url);
      if (!peer) continue;
      guess->host = peer->host;
      add(guess->text());
    }
  }
  for (const std::string& endpoint : endpoints) add(endpoint);
  return all;
}

// The header has no ids if the server responds, but this user may not read the ids.
Result<etcdserverpb::ResponseHeader> header_at(Client& client, const std::string& endpoint,
                                               const CallOptions& options) {
  const auto status = client::call_at<api::StatusCall>(client, endpoint, {}, options);
  if (status) return status->header();
  const Errc code = status.error().code;
  if (code == Errc::unavailable || code == Errc::timed_out) return status.error();
  const auto list = client::call_at<api::MemberListCall>(client, endpoint, {}, options);
  return list ? list->header() : etcdserverpb::ResponseHeader();
}

bool is_found_at(Client& client, const std::string& endpoint, const MemberAddress& address,
                 const CallOptions& options) {
  const auto header = header_at(client, endpoint, options);
  return header && header->member_id() == address.member_id && check_identity(address, *header);
}

// The new client has no callbacks, which would repeat the warnings of `client`.
Result<Client> connect_again(const Client& client, const std::string& endpoint) {
  const ClientOptions& options = client.options();
  return Client::connect({.endpoints = {endpoint},
                          .dial_timeout = options.dial_timeout,
                          .request_timeout = options.request_timeout,
                          .tls = options.tls,
                          .user = options.user,
                          .password = options.password,
                          .fallback_password = options.fallback_password,
                          .password_file = options.password_file});
}

}  // namespace

std::vector<MemberAddress> member_addresses(const etcdserverpb::MemberListResponse& list,
                                            const std::vector<std::string>& endpoints) {
  std::vector<MemberAddress> all;
  for (const etcdserverpb::Member& member : list.members()) {
    for (const std::string& url : member.clienturls()) {
      all.push_back({.url = url,
                     .cluster_id = list.header().cluster_id(),
                     .member_id = member.id(),
                     .name = member.name().empty() ? hex(member.id()) : member.name(),
                     .alternatives = alternatives_to(url, member, endpoints),
                     .retries = kRetriesPerMember * list.members_size()});
    }
  }
  return all;
}

Result<void> check_identity(const MemberAddress& address,
                            const etcdserverpb::ResponseHeader& header) {
  const auto differ = [](std::uint64_t meant, std::uint64_t found) {
    return meant != 0 && found != 0 && meant != found;
  };
  if (differ(address.cluster_id, header.cluster_id())) {
    return Error{Errc::unavailable,
                 address.url + " leads to the cluster " + hex(header.cluster_id()) + ", not to " +
                     address.name + " of the cluster " + hex(address.cluster_id) +
                     "; check that member's --advertise-client-urls, and delete no data"};
  }
  if (differ(address.member_id, header.member_id())) {
    return Error{Errc::unavailable,
                 address.url + " leads to member " + hex(header.member_id()) + ", not to " +
                     address.name + "; if " + address.name +
                     " is running, set its --advertise-client-urls to an address of its own, or "
                     "add that address to --endpoints"};
  }
  return {};
}

Result<void> MemberLink::locate() {
  if (!located_) located_ = search();
  return *located_;
}

Result<void> MemberLink::search() {
  if (address_.member_id == 0) return {};
  const auto header = header_at(*client_, address_.url, options_);
  if (!header) return header.error();
  Result<void> checked = check_identity(address_, *header);
  if (checked) return {};
  for (const std::string& alternative : address_.alternatives) {
    if (!is_found_at(*client_, alternative, address_, options_)) continue;
    alternative_ = alternative;
    return {};
  }
  const auto deadline = std::chrono::steady_clock::now() +
                        options_.timeout.value_or(client_->options().request_timeout);
  for (int i = 0; i < address_.retries; ++i) {
    if (std::chrono::steady_clock::now() >= deadline || options_.stop.stop_requested()) break;
    Result<Client> another = connect_again(*client_, address_.url);
    if (!another || !is_found_at(*another, address_.url, address_, options_)) continue;
    own_client_ = *std::move(another);
    return {};
  }
  return checked;
}

}  // namespace conclave::inspect
