#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <type_traits>
#include <utility>
#include <variant>

#include "conclave/api/calls.h"

namespace conclave::test {

template <class Request, class... Calls>
constexpr std::size_t index_of_call(std::type_identity<std::variant<Calls...>>) {
  constexpr std::array fits{std::is_same_v<typename Calls::Request, Request>...};
  static_assert(std::ranges::count(fits, true) == 1, "exactly one call must have this request");
  return std::ranges::find(fits, true) - fits.begin();
}

// The call of the API that a request belongs to, by its type. A visit of the result, for each type
// of request, would cost the compiler thousands of functions, so give the credentials here.
template <class Request, class Response>
api::AnyCall call_of(const Request& request, Response& response,
                     const api::Credentials* credentials = nullptr) {
  constexpr std::size_t kIndex = index_of_call<Request>(std::type_identity<api::AnyCall>());
  using Call = std::variant_alternative_t<kIndex, api::AnyCall>;
  return api::AnyCall(std::in_place_index<kIndex>, Call{{&request, &response, credentials}});
}

}  // namespace conclave::test
