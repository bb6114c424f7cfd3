#pragma once

#include "conclave/api/rpc.pb.h"

// An extension of MemberAdd. A cluster of one that adds a second voter has no quorum until the new
// member runs. With this field, it adds a learner instead, and promotes the learner once it has
// caught up. etcd ignores the field and adds a voter; the response shows which was added.
namespace conclave::api {

inline constexpr int kLateVoteField = 1000;  // far above the numbers of etcd's own fields

inline void allow_late_vote(etcdserverpb::MemberAddRequest& request) {
  request.GetReflection()->MutableUnknownFields(&request)->AddVarint(kLateVoteField, 1);
}

inline bool allows_late_vote(const etcdserverpb::MemberAddRequest& request) {
  const auto& fields = request.GetReflection()->GetUnknownFields(request);
  for (int i = 0; i < fields.field_count(); ++i) {
    if (fields.field(i).number() == kLateVoteField) return true;
  }
  return false;
}

}  // namespace conclave::api
