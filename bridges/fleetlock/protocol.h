#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "conclave/base/result.h"
#include "conclave/http/message.h"
#include "conclave/rollout/rollout_state.h"

namespace conclave::fleetlock {

// The FleetLock protocol in terms of a rollout. Pure. Success is 200 with no body; every other
// answer is {"kind": one of a few words, "value": text for people}.

struct Call {
  enum class Kind : std::uint8_t {
    pre_reboot,    // take the permit, or have it again
    steady_state,  // give it back, if this id has it
  };
  Kind kind = Kind::pre_reboot;
  std::string id{};
  std::string group{};    // the rollout's name
  std::string zone{};     // from a base URL that ends in /zone/NAME/; the protocol has none
  std::string address{};  // from which the call came

  // For people, since Zincati's ids are hashes: "ID (ADDRESS)".
  std::string host() const { return address.empty() ? id : id + " (" + address + ")"; }
};

// Whether the protocol allows this name: letters, digits, "." and "-".
bool is_group(std::string_view name);

// The error is the answer to a malformed request.
Result<Call, http::Response> read_call(const http::Request& request);

http::Response error_response(int status, std::string_view kind, std::string_view value);
http::Response response_to(const Call& call, const RolloutRefusal& refusal);
// The reason, in words that fit a FleetLock host.
std::string text_of(const Call& call, const RolloutRefusal& refusal);
http::Response response_to(const Call& call, const Error& error);
// For what the HTTP server refuses by itself.
http::Response server_refusal(int status, std::string_view why);

// Whether the end of another host's reboot would lift the refusal. Against an operator's stop or a
// closed window, some seconds of waiting hardly ever help.
bool is_worth_waiting(const RolloutRefusal& refusal);

}  // namespace conclave::fleetlock
