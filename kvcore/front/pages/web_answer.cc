#include "conclave/front/pages/web_answer.h"

#include <array>
#include <utility>

namespace conclave::front {

std::string_view http_status(api::StatusCode code) {
  switch (code) {
    case api::StatusCode::ok:
      return "200";
    case api::StatusCode::cancelled:
      return "499";
    case api::StatusCode::invalid_argument:
    case api::StatusCode::failed_precondition:
    case api::StatusCode::out_of_range:
      return "400";
    case api::StatusCode::deadline_exceeded:
      return "504";
    case api::StatusCode::not_found:
      return "404";
    case api::StatusCode::already_exists:
    case api::StatusCode::aborted:
      return "409";
    case api::StatusCode::permission_denied:
      return "403";
    case api::StatusCode::unauthenticated:
      return "401";
    case api::StatusCode::resource_exhausted:
      return "429";
    case api::StatusCode::unimplemented:
      return "501";
    case api::StatusCode::unavailable:
      return "503";
    default:
      return "500";
  }
}

void WebResponse::answer(std::string_view status, std::string_view content_type, std::string text,
                         std::string_view allow) {
  const bool has_body = !is_for_head_ && !text.empty();
  respond_with(status, content_type, allow, has_body);
  if (!has_body) return;
  send(std::move(text));
  finish({});
}

void WebResponse::respond_with(std::string_view status, std::string_view content_type,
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
