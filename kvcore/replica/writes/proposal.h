#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "conclave/api/calls.h"
#include "conclave/base/error.h"
#include "conclave/replica/proposal.pb.h"

namespace conclave::replica {

// The version of the entries that every level can apply. See LEVELS.md before you add to them.
inline constexpr std::uint32_t kProposalVersion = 1;

// Returns false if the bytes are no proposal. Read every payload with this function: protobuf's own
// readers refuse a message that is nested deeper than 100 levels, while a proposal holds a request
// of up to three times as many. An entry that was accepted must be readable for ever.
bool parse_proposal(const std::string& payload, Proposal& proposal);
// The error for a log entry whose payload cannot be parsed.
Error unreadable_entry(std::uint64_t index);

// Returns the client's call that the proposal carries out, without response and credentials. The
// state machine checks the rights for that call; if there is none, it checks no rights.
std::optional<api::AnyCall> call_of(const Proposal& proposal);
// Whether it changes users, roles or authentication, or announces a token.
bool concerns_accounts(const Proposal& proposal);
// The token that the entry with this index makes known.
std::string token_of(const Login& login, std::uint64_t index);

// Whether it is one of the requests with which clients change keys and leases, or compact.
bool is_client_write(const Proposal& proposal);
// Whether it may make the store larger.
bool adds_data(const Proposal& proposal);

}  // namespace conclave::replica
