#pragma once

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "conclave/base/text/text.h"
#include "conclave/cli/args/parse.h"
#include "conclave/cli/args/spec.h"
#include "conclave/registry/instance.h"

namespace conclave::cli {

inline constexpr RepeatedFlag kTagFlag{"tag", ValueKind::name};
inline constexpr Flag kSelectTagRow{
    kTagFlag,
    {.help = "only instances with this tag; if you repeat the flag, they must have all the tags"}};
inline constexpr ListFlag kMetaFlag{"meta", ValueKind::named_value};
inline constexpr Flag kSelectMetaRow{kMetaFlag,
                                     {.help = "only instances with this metadata: NAME=VALUE,…"}};
inline constexpr TextFlag kSelectZoneFlag{"zone", ValueKind::name};
inline constexpr Flag kSelectZoneRow{kSelectZoneFlag, {.help = "only instances in this zone"}};
inline constexpr TextFlag kSelectVersionFlag{"version", ValueKind::name};
inline constexpr Flag kSelectVersionRow{kSelectVersionFlag,
                                        {.help = "only instances of this version"}};

// Returns one tag per --tag flag. Commas do not split a value, because Traefik's tags contain them.
inline std::vector<std::string> tags_of(const Arguments& arguments) {
  std::vector<std::string> tags = arguments.get(kTagFlag);
  for (std::string& tag : tags) tag = std::string(trimmed(tag));
  return tags;
}

// Builds a selector from the flags above. Errors: invalid_argument, naming the flag.
inline Result<InstanceSelector> selector_of(const Arguments& arguments) {
  auto metadata = arguments.pairs(kMetaFlag);
  if (!metadata) return metadata.error();
  InstanceSelector selector{tags_of(arguments), std::move(*metadata),
                            arguments.get(kSelectZoneFlag), arguments.get(kSelectVersionFlag)};
  // Reject empty values, or an unset shell variable would select every instance.
  const std::pair<FlagId, bool> emptiness[] = {
      {kTagFlag, std::ranges::count(selector.tags, "") > 0},
      {kMetaFlag, selector.metadata.empty()},
      {kSelectZoneFlag, selector.zone.empty()},
      {kSelectVersionFlag, selector.version.empty()}};
  for (const auto& [flag, is_empty] : emptiness) {
    if (arguments.has(flag) && is_empty) return usage_error(dashed(flag) + " must not be empty");
  }
  return selector;
}

// Formats `selector` for messages, as in " with --tag a --zone b". Returns "" if it selects all.
inline std::string selector_text(const InstanceSelector& selector) {
  std::string text;
  for (const std::string& tag : selector.tags) text.append(" --tag ").append(tag);
  for (const auto& [name, value] : selector.metadata) {
    text.append(" --meta ").append(name).append("=").append(value);
  }
  if (!selector.zone.empty()) text += " --zone " + selector.zone;
  if (!selector.version.empty()) text += " --version " + selector.version;
  return text.empty() ? text : " with" + text;
}

}  // namespace conclave::cli
