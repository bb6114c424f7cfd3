#include "conclave/replica/membership/publication.h"

#include <utility>

namespace conclave::replica {

void Publication::propose_if_due(Instant now) {
  if (!core_.may_send() || core_.draining || now < due_) return;
  const Member& self = core_.options.self;
  const Membership& membership = core_.state.membership();
  const Member* known = membership.find(self.id);
  if (known == nullptr) return;
  if (known->name == self.name && known->client_urls == self.client_urls &&
      known->data_incarnation == self.data_incarnation) {
    return;
  }
  if (!membership.accepts(self.id, self.data_incarnation)) return;
  Proposal proposal;
  MemberPublish& publish = *proposal.mutable_member_publish();
  publish.set_id(self.id);
  publish.set_name(self.name);
  for (const std::string& url : self.client_urls) publish.add_client_urls(url);
  publish.set_data_incarnation(self.data_incarnation);
  proposals_.propose_own(std::move(proposal), now);
  due_ = now + 2 * core_.options.election_timeout();
}

}  // namespace conclave::replica
