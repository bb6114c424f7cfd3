#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "conclave/api/calls.h"

namespace conclave::auth {

// A right that a request needs.
struct Need {
  enum class Kind : std::uint8_t {
    login,        // to be logged in, as any user
    root,         // to have the role root
    read,         // all keys from `key` to `range_end`, which are as in a RangeRequest
    write,        //
    read_lease,   // all keys that are attached to `lease`
    write_lease,  //
    read_leases,  // all keys that are attached to any lease
    self,         // to be the user `key`, or to have the role root
    role,         // to have the role `key`, or the role root
  };
  Kind kind{};
  std::string_view key{};
  std::string_view range_end{};
  std::int64_t lease = 0;

  friend bool operator==(const Need&, const Need&) = default;
};
using Needs = std::vector<Need>;

// Returns the rights that a client needs for a request. A transaction needs those for all its
// operations, also for those that are not carried out. If the result is empty, the client need not
// log in.
//
// Every request type needs an overload in needs.cc; a missing one is a compile error.
//
// Lifetime: the result refers to the bytes of the request.
Needs needs_of(const api::AnyCall& call);
Needs needs_of(const etcdserverpb::WatchCreateRequest& request);

}  // namespace conclave::auth
