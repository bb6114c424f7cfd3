#pragma once

#include "conclave/api/rpc.pb.h"

// An extension of MemberAdd. A second voter takes the majority away until it runs. With this field,
// a member that is alone adds a learner instead, and promotes it when it has caught up. etcd
// skips the field, and adds a voter; the response shows which it is.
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
