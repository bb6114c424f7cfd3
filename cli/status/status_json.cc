#include <utility>
#include <variant>
#include <vector>

#include "conclave/base/bytes.h"
#include "conclave/base/overloaded.h"
#include "conclave/cli/format/json_value.h"
#include "conclave/cli/status/status_text.h"

namespace conclave::cli {
namespace {

Json status_of_member(const console::MemberState& member) {
  Json out = Json::object().add("name", member.name).add("id", hex(member.id));
  out.add("address", member.address).add("role", name_of(member.role));
  out.add("version", member.version).add("lag", member.lag).add("size_bytes", member.size_bytes);
  return std::move(out).add("quota_bytes", member.quota_bytes);
}

Json status_of_finding(const console::Finding& finding) {
  Json out = Json::object().add("problem", finding.is_problem);
  out.add("section", name_of(finding.section)).add("name", finding.name).add("kind", finding.kind);
  return std::move(out).add("text", finding.text).add("since_ms", finding.since_ms);
}

Json with_fields(Json out, const std::vector<summary::Field>& fields) {
  const Overloaded to_json{[](std::monostate) { return Json(); },
                           [](const summary::Field::Objects& objects) {
                             return Json::array(objects, [](const auto& one) {
                               return with_fields(Json::object(), one);
                             });
                           },
                           [](const auto& value) { return Json(value); }};
  for (const summary::Field& field : fields) out.add(field.name, std::visit(to_json, field.value));
  return out;
}

Json status_of_item(const console::Items::value_type& item) {
  return with_fields(Json::object().add("name", item.first), item.second.fields);
}

}  // namespace

std::string status_json(const console::Model& model) {
  const console::StoreState& now = model.cache.state();
  Json out = Json::object().add("available", !now.error);
  if (now.error) out.add("error", now.error->message);
  out.add("problems", model.cache.problems());
  out.add("members", Json::array(now.cluster.members, status_of_member));
  out.add("attention", Json::array(model.cache.findings(), status_of_finding));
  if (!model.is_loaded) return out.line();
  out.add("sees_all_keys", model.rights.reads_everything());
  for (const auto& [section, recipe] : console::kRecipes) {
    out.add(recipe.plural, Json::array(now[section], status_of_item));
  }
  return out.line();
}

}  // namespace conclave::cli
