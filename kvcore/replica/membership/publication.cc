#include "conclave/replica/membership/publication.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "conclave/base/text/address_spelling.h"
#include "conclave/base/text/url.h"

namespace conclave::replica {
namespace {

// The first host in the member's peer URLs that says more than "localhost" does.
std::optional<std::string> telling_host_of(const Member& member) {
  for (const std::string& text : member.peer_urls) {
    const Result<Url> url = parse_url(text);
    if (!url || is_wildcard_host(url->host)) continue;
    const std::string host = normalized_host(url->host);
    if (host != "localhost" && host != "127.0.0.1" && host != "::1") return url->host;
  }
  return std::nullopt;
}

}  // namespace

std::vector<std::string> advertised_client_urls(const Options& options,
                                                const Membership& membership) {
  std::vector<std::string> urls = options.self.client_urls;
  const Member* self = membership.find(options.self.id);
  if (self == nullptr || membership.all().size() == 1) return urls;
  const std::optional<std::string> host = telling_host_of(*self);
  if (!host) return urls;
  for (std::string& text : urls) {
    Result<Url> url = parse_url(text);
    if (!url || std::ranges::count(options.wildcard_client_urls, text) == 0) continue;
    url->host = *host;
    text = url->text();
  }
  return urls;
}

void Publication::propose_if_due(Instant now) {
  if (!core_.may_send() || core_.draining || now < due_) return;
  const Member& self = core_.options.self;
  const Membership& membership = core_.state.membership();
  const Member* known = membership.find(self.id);
  if (known == nullptr) return;
  if (std::exchange(client_urls_version_, membership.version()) != membership.version()) {
    client_urls_ = advertised_client_urls(core_.options, membership);
  }
  if (known->name == self.name && known->client_urls == client_urls_ &&
      known->data_incarnation == self.data_incarnation) {
    return;
  }
  if (!membership.accepts(self.id, self.data_incarnation)) return;
  Proposal proposal;
  MemberPublish& publish = *proposal.mutable_member_publish();
  publish.set_id(self.id);
  publish.set_name(self.name);
  for (const std::string& url : client_urls_) publish.add_client_urls(url);
  publish.set_data_incarnation(self.data_incarnation);
  proposals_.propose_own(std::move(proposal), now);
  due_ = now + 2 * core_.options.election_timeout();
}

}  // namespace conclave::replica
