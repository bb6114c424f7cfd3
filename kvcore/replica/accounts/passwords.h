#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "conclave/api/calls.h"
#include "conclave/replica/core.h"
#include "conclave/replica/writes/proposals.h"

namespace conclave::replica {

// Decodes the hash of a password as a client sends it: bcrypt's text, in base64. Returns "" for "",
// and nothing for any other text, which would lock its user out or name a weaker method.
std::optional<std::string> decode_password_hash(const std::string& text);

// Handles the calls that carry a password. Hashing a password is slow by design, so another thread
// does it, and the call is proposed afterwards, with the hash in place of the password.
class Passwords {
 public:
  Passwords(Core& core, Proposals& proposals) : core_(core), proposals_(proposals) {}

  // Checks the password of a user who logs in, against the applied state.
  void check(RequestId id, const api::AuthenticateCall& call, Instant now);
  // Hashes the password of a UserAdd or UserChangePassword, and then proposes the call.
  api::Reply<void> hash(RequestId id, google::protobuf::Message* response, std::string password,
                        Proposal proposal, Instant now);
  // See Replica::password_done().
  void done(std::uint64_t number, std::optional<std::string> text, Instant now);

  // Gives up the call that has this response; false if it does not wait here.
  bool give_up(const google::protobuf::Message* response);

  std::size_t callers() const { return under_way_.size(); }
  void expire(Instant now);
  void abandon(api::Refusal refusal);

 private:
  // More than this many cannot be hashed before their callers give up.
  static constexpr std::size_t kUnderWayMax = 1000;
  // Beyond that, each user can still have this many under way.
  static constexpr std::size_t kPlacesOfEach = 16;

  struct UnderWay {
    RequestId id;
    google::protobuf::Message* response;
    Proposal proposal;  // lacks the hash or the token
    Instant deadline;
  };

  bool has_room_for(const std::string& user) const;
  api::Reply<void> begin(UnderWay call, std::string password, std::string hash);
  api::Reply<void> finish(UnderWay& call, std::optional<std::string> text, Instant now);

  Core& core_;
  Proposals& proposals_;
  std::uint64_t next_number_ = 1;
  std::map<std::uint64_t, UnderWay> under_way_;
};

}  // namespace conclave::replica
