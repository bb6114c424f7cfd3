#include "conclave/render/rules.h"

#include <charconv>

#include "conclave/base/bytes.h"
#include "conclave/render/planted_bugs.h"
#include "conclave/session/fields.h"

namespace conclave::render {
namespace {

bool seems_to_have_had(const std::string& old, const Hole& hole) {
  const std::string lines = "\n" + old + (old.ends_with('\n') ? "" : "\n");
  const auto has = [&lines](const std::string& text) {
    return lines.find("\n" + text) != std::string::npos;
  };
  return has(hole.before) && !has(hole.line + "\n") && !has(hole.line + "\r");
}

}  // namespace

std::string Record::encode() const {
  session::Fields fields;
  int number = 0;
  const auto add = [&](const char* kind, const std::string& text) {
    fields.set(kind + std::to_string(++number), text);
  };
  for (const Digest digest : digests) add("digest.", hex(digest));
  for (const std::string& name : had) add("had.", name);
  for (const std::string& name : lacked) add("lacked.", name);
  return fields.encode();
}

Record Record::decode(std::string_view text) {
  Record record;
  const auto fields = session::Fields::decode(text);
  if (!fields) return record;
  for (const auto& [number, digits] : fields->below("digest.")) {
    Digest digest = 0;
    std::from_chars(digits.data(), digits.data() + digits.size(), digest, 16);
    record.digests.insert(digest);
  }
  for (const auto& [number, name] : fields->below("had.")) record.had.insert(name);
  for (const auto& [number, name] : fields->below("lacked.")) record.lacked.insert(name);
  return record;
}

Result<void> check_enough(const RenderInput& input, std::int64_t min) {
  const auto too_few = [min](std::int64_t count, const std::string& what) {
    return Error{Errc::refused, "only " + std::to_string(count) + " " + what + ", and --min is " +
                                    std::to_string(min)};
  };
  if (input.keys != nullptr && std::ssize(*input.keys) < min) {
    return too_few(std::ssize(*input.keys), "keys begin with \"" + input.prefix + "\"");
  }
  if (!input.view) return {};
  std::int64_t all = 0;
  for (const auto& [name, service] : input.view->services()) {
    all += std::ssize(service->available());
  }
  if (input.services.empty() && all < min) return too_few(all, "instances get requests");
  for (const std::string& name : input.services) {
    const std::int64_t count = std::ssize(input.view->service(name)->available());
    if (count < min) return too_few(count, "instances of " + name + " get requests");
  }
  return {};
}

Result<void> check_values(const Filled& filled, const std::optional<std::string>& old,
                          const Record& record) {
  if (!old || old->empty() || *old == filled.text || CONCLAVE_PLANTED(write_holes)) return {};
  for (const auto& [name, hole] : filled.lacked) {
    if (record.lacked.contains(name) && record.digests.contains(digest_of(*old))) continue;
    if (!record.had.contains(name) && !seems_to_have_had(*old, hole)) continue;
    std::string why = "value." + name + " in line " + std::to_string(hole.template_line);
    why += " of the template has no key, and the file has a value there; ";
    why += "if it may be absent, ask with {{#value." + name + "}}";
    return Error{Errc::refused, std::move(why)};
  }
  return {};
}

Step step_for(const std::string& text, const std::optional<std::string>& old,
              const Record& record) {
  if (old == text) return Step::keep;
  if (!old || old->empty() || record.digests.contains(digest_of(*old))) return Step::replace;
  if (CONCLAVE_PLANTED(trust_any_record) && !record.digests.empty()) return Step::replace;
  return Step::save_and_replace;
}

}  // namespace conclave::render
