#include "conclave/front/calls/calls.h"

namespace conclave::front {
namespace {

// How long after its deadline the server ends a call. A client that is still connected has ended
// the call by then, and so never sees the server's own status for it.
constexpr std::chrono::seconds kGrace{1};

}  // namespace

std::unique_ptr<const api::Credentials> Calls::credentials_of(const Fields& head) const {
  constexpr std::string_view kBearer = "Bearer ";
  std::string_view token = head.find("token");
  if (token.empty()) token = head.find("authorization");
  if (token.starts_with(kBearer)) token.remove_prefix(kBearer.size());
  if (token.empty() && certificate_name.empty()) return nullptr;
  return std::make_unique<const api::Credentials>(
      api::Credentials{std::string(token), certificate_name});
}

api::Reply<void> Calls::enter(OpenCall& call) {
  const bool is_endless = call.terms().is_endless;
  ++received_;
  // no_leader tells clients that nothing was done, so that they may try another member.
  if (is_ending_) return is_endless ? api::Refusal::stopped : api::Refusal::no_leader;
  if (call.terms().wants_leader && !handler.has_leader()) return api::Refusal::no_leader;
  open_.push_back(call);
  return {};
}

void Calls::end_all() {
  is_ending_ = true;
  give_up_if(api::Refusal::stopped, [](const OpenCall& call) { return call.terms().is_endless; });
}

void Calls::give_up_all() {
  give_up_if(api::Refusal::stopped, [](const OpenCall&) { return true; });
}

void Calls::sweep() {
  give_up_if(api::Refusal::timeout, [due = timers.now() - kGrace](const OpenCall& call) {
    return call.terms().deadline < due;
  });
  if (!handler.is_cut_off()) return;
  give_up_if(api::Refusal::no_leader, [](const OpenCall& call) {
    return call.terms().is_endless && call.terms().wants_leader;
  });
}

template <class Condition>
void Calls::give_up_if(api::Refusal reason, Condition condition) {
  for (auto next = open_.begin(); next != open_.end();) {
    OpenCall& call = *next++;
    if (condition(call)) call.give_up(reason);
  }
}

}  // namespace conclave::front
