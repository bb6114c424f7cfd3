#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "conclave/client/api_call.h"

namespace conclave::inspect {

// A URL, and the member that is meant by it.
struct MemberAddress {
  std::string url;
  // An id of 0 matches every answer. That is for an endpoint that the user has named.
  std::uint64_t cluster_id = 0;
  std::uint64_t member_id = 0;
  std::string name{};
  // Where to look for the member if another one answers at `url`.
  std::vector<std::string> alternatives{};
  // How often to ask at `url` again, since a load balancer may choose the right member next time.
  int retries = 0;
};

// One address for each client URL of each member. `endpoints` become alternatives of all of them.
std::vector<MemberAddress> member_addresses(const etcdserverpb::MemberListResponse& list,
                                            const std::vector<std::string>& endpoints);

// Fails with Errc::unavailable, and says what to do, if the answer with this header comes from
// another member or cluster than `address` means. Some answers of etcd and of proxies have no ids,
// and those pass.
Result<void> check_identity(const MemberAddress& address,
                            const etcdserverpb::ResponseHeader& header);

// Makes calls to one member, and makes sure that no other member answers them. An advertised URL
// does not ensure that: all members may advertise localhost, or the same load balancer.
//
// The calls block. Lifetime: the client must outlive the link.
class MemberLink {
 public:
  MemberLink(Client& client, MemberAddress address, CallOptions options = {})
      : client_(&client), address_(std::move(address)), options_(std::move(options)) {}

  const MemberAddress& address() const { return address_; }
  // Where the calls go: the address's URL, or an alternative at which the member was found.
  const std::string& endpoint() const { return alternative_.empty() ? address_.url : alternative_; }

  // Looks for the member, once; later calls return the same result. Errors: those of
  // check_identity(), and those of a call that nobody answers.
  Result<void> locate();

  // Like client::call_at(), after locate(). A write is sent only once.
  template <class Call>
  Result<typename Call::Response> call(const typename Call::Request& request = {},
                                       CallKind kind = CallKind::read) {
    if (const Result<void> located = locate(); !located) return located.error();
    // A load balancer that speaks gRPC chooses a member for each call.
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
  std::optional<Client> own_client_;  // its connection through a load balancer ends at the member
};

}  // namespace conclave::inspect
