#include "conclave/front/calls/credentials.h"

#include <string>
#include <string_view>

namespace conclave::front {

std::unique_ptr<const api::Credentials> credentials_of(const Calls& calls, const Fields& head) {
  constexpr std::string_view kBearer = "Bearer ";
  std::string_view token = head.find("token");
  if (token.empty()) token = head.find("authorization");
  if (token.starts_with(kBearer)) token.remove_prefix(kBearer.size());
  if (token.empty() && calls.certificate_name.empty()) return nullptr;
  return std::make_unique<const api::Credentials>(
      api::Credentials{std::string(token), calls.certificate_name});
}

}  // namespace conclave::front
