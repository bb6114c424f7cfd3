#include "conclave/front/pages/web_answer.h"

#include <array>
#include <utility>

namespace conclave::front {

std::string_view http_status(api::StatusCode code) {
  // In the order of api::kStatusCodeNames.
  constexpr std::array kStatuses{"200", "499", "500", "400", "504", "404", "409", "403", "429",
                                 "400", "409", "400", "501", "500", "503", "500", "401"};
  static_assert(kStatuses.size() == api::kStatusCodeNames.size());
  return kStatuses.at(static_cast<std::size_t>(code));
}

void WebAnswer::answer(std::string_view status, std::string_view content_type, std::string text,
                       std::string_view allow) {
  const bool has_body = !is_for_head_ && !text.empty();
  respond_with(status, content_type, allow, has_body);
  if (!has_body) return;
  send(std::move(text));
  finish({});
}

void WebAnswer::respond_with(std::string_view status, std::string_view content_type,
                             std::string_view allow, bool has_body) {
  std::array<HeaderField, 6> fields;
  std::size_t size = 0;
  fields[size++] = {":status", status};
  if (!content_type.empty()) fields[size++] = {"content-type", content_type};
  if (!allow.empty()) fields[size++] = {"allow", allow};
  if (!readers_.empty()) {
    fields[size++] = {"access-control-allow-origin", readers_};
    fields[size++] = {"access-control-allow-methods", "POST, GET, OPTIONS, PUT, DELETE"};
    fields[size++] = {"access-control-allow-headers", "accept, content-type, authorization"};
  }
  const std::span<const HeaderField> all(fields.data(), size);
  has_body ? respond(all) : respond_and_finish(all);
}

}  // namespace conclave::front
