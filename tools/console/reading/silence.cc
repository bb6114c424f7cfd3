#include "conclave/console/reading/silence.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "conclave/base/text/format.h"
#include "conclave/base/text/numbers.h"
#include "conclave/base/text/split.h"
#include "conclave/session/fields.h"
#include "conclave/session/key_part.h"
#include "conclave/session/key_roots.h"

namespace conclave::console {

std::vector<std::string> ProblemId::words() const {
  const std::string_view plural = name_of(section);
  return {std::string(plural.substr(0, plural.size() - 1)), name, kind};
}

std::string ProblemId::key() const {
  return std::string(roots::kSilences).append(name_of(section)) + "/" + session::encode_part(name) +
         "/" + session::encode_part(kind);
}

std::optional<ProblemId> ProblemId::of_key(std::string_view key) {
  const std::vector<std::string_view> parts = split_at(key, '/');
  const std::optional<Section> section = parts.size() == 4 ? section_named(parts[1]) : std::nullopt;
  if (!section) return std::nullopt;
  ProblemId id{*section, session::decode_part(parts[2]), session::decode_part(parts[3])};
  // Reject non-canonical keys, because `silence expire` could not remove them.
  return id.key() == key ? std::optional(std::move(id)) : std::nullopt;
}

std::optional<Section> section_named(std::string_view word) {
  for (const auto& [section, recipe] : kRecipes) {
    if (word == recipe.plural || std::string(word) + "s" == recipe.plural) return section;
  }
  return std::nullopt;
}

std::string Silence::encode() const {
  session::Fields fields;
  fields.set("author", author);
  fields.set("reason", reason);
  fields.set("until_ms", until_ms);
  for (std::size_t i = 0; i < subjects.size(); ++i)
    fields.set("subject." + std::to_string(i), subjects[i]);
  std::size_t count = 0;
  for (const auto& [origin, level] : extent)
    fields.set("origin." + std::to_string(count++), formatted("{} {}", level, origin));
  return fields.encode();
}

std::optional<Silence> Silence::decode(const KeyValue& kv) {
  constexpr std::size_t kTextBytesMax = 512;
  const std::optional<session::Fields> fields = session::Fields::decode(kv.value);
  if (!fields || kv.lease == 0) return std::nullopt;
  Silence silence{.author = fields->text("author").substr(0, kTextBytesMax),
                  .reason = fields->text("reason").substr(0, kTextBytesMax),
                  .until_ms = fields->bounded_number("until_ms"),
                  .revision = kv.mod_revision};
  for (const auto& [number, one] : fields->below("subject.")) silence.subjects.push_back(one);
  std::ranges::sort(silence.subjects);
  for (const auto& [number, one] : fields->below("origin.")) {
    std::string_view origin = one;
    const auto level = parse_integer<std::int64_t>(take_until(origin, ' '));
    if (!level) return std::nullopt;
    silence.extent.emplace(origin, *level);
  }
  return silence;
}

}  // namespace conclave::console
