#include "conclave/api/calls.h"

namespace conclave::api {

bool writes(const AnyCall& call) {
  return std::visit([](const auto& each) { return each.writes(*each.request); }, call);
}
const Credentials* credentials_of(const AnyCall& call) {
  return std::visit([](const auto& each) { return each.credentials; }, call);
}
bool learner_answers(const AnyCall& call) {
  return std::visit([](const auto& each) { return each.learner_answers(*each.request); }, call);
}

}  // namespace conclave::api
