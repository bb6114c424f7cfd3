#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "conclave/client/api_call.h"

namespace conclave::inspect {

// A URL, and the member that is expected to respond at it.
struct MemberAddress {
  std::string url;
  // An id of 0 matches any response. Use 0 for an endpoint that the user gave.
  std::uint64_t cluster_id = 0;
  std::uint64_t member_id = 0;
  std::string name{};
  // Other URLs to try if a different member responds at `url`.
  std::vector<std::string> alternatives{};
  // How many times to retry `url`, because a load balancer may pick the right member next time.
  int retries = 0;
};

// Returns an address for each client URL of each member. `endpoints` are added as alternatives.
std::vector<MemberAddress> member_addresses(const etcdserverpb::MemberListResponse& list,
                                            const std::vector<std::string>& endpoints);

// Fails with `unavailable` if `header` comes from a different member or cluster than `address`
// expects. A header without ids is accepted, because etcd and proxies sometimes omit them.
Result<void> check_identity(const MemberAddress& address,
                            const etcdserverpb::ResponseHeader& header);

// Sends calls to one particular member, and verifies that this member responded. Its advertised URL
// does not guarantee that, because all members may advertise localhost or the same load balancer.
//
// The calls block. The client must outlive the link.
class MemberLink {
 public:
  MemberLink(Client& client, MemberAddress address, CallOptions options = {})
      : client_(&client), address_(std::move(address)), options_(std::move(options)) {}

  const MemberAddress& address() const { return address_; }
  // Returns the URL that calls go to: the address's URL, or the alternative that locate() found.
  const std::string& endpoint() const { return alternative_.empty() ? address_.url : alternative_; }

  // Finds a URL at which the expected member responds. The result is cached, even if it is an
  // error. Fails if nothing responds at the URL, or with the error of check_identity().
  Result<void> locate();

  // Like client::call_at(), after locate(). A write is sent only once.
  template <class Call>
  Result<typename Call::Response> call(const typename Call::Request& request = {},
                                       CallKind kind = CallKind::read) {
    if (const Result<void> located = locate(); !located) return located.error();
    // A gRPC load balancer picks a member for each call, so a retry may reach the right member.
    for (int retries = kind == CallKind::read ? address_.retries : 0;; --retries) {
      auto reply = client::call_at<Call>(connection(), endpoint(), request, options_, kind);
      if (!reply) return reply;
      const Result<void> checked = check_identity(address_, reply->header());
      if (checked) return reply;
      if (retries == 0) return checked.error();
    }
  }

 private:
  Client& connection() { return own_client_ ? *own_client_ : *client_; }
  Result<void> search();

  Client* client_;
  MemberAddress address_;
  CallOptions options_;
  std::optional<Result<void>> located_;
  std::string alternative_;
  std::optional<Client> own_client_;  // a separate connection, if the member needed its own
};

}  // namespace conclave::inspect
