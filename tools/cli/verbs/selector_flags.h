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

// Of the verbs that show some of a service's instances.
inline constexpr Flag kSelectTagFlag{
    .name = "tag",
    .kind = ValueKind::name,
    .help = "only instances with this tag; if you repeat the flag, they must have all the tags",
    .is_list = true,
    .items_have_commas = true};
inline constexpr Flag kSelectMetaFlag{.name = "meta",
                                      .kind = ValueKind::named_value,
                                      .help = "only instances with this metadata: NAME=VALUE,…",
                                      .is_list = true};
inline constexpr Flag kSelectZoneFlag{
    .name = "zone", .kind = ValueKind::name, .help = "only instances in this zone"};
inline constexpr Flag kSelectVersionFlag{
    .name = "version", .kind = ValueKind::name, .help = "only instances of this version"};

// One for each --tag. Tags have commas, as in Traefik's rules, so the parser separates them by NUL.
inline std::vector<std::string> tags_of(const Arguments& arguments) {
  std::vector<std::string> tags = arguments.values("tag");
  for (std::string& tag : tags) tag = std::string(trimmed(tag));
  return tags;
}

// Errors: invalid_argument, naming the flag.
inline Result<InstanceSelector> selector_of(const Arguments& arguments) {
  auto metadata = arguments.pairs("meta");
  if (!metadata) return metadata.error();
  InstanceSelector selector{tags_of(arguments), std::move(*metadata), arguments.text("zone"),
                            arguments.text("version")};
  // An unset shell variable must not select every instance.
  for (const auto& [flag, is_empty] :
       {std::pair("tag", std::ranges::count(selector.tags, "") > 0),
        std::pair("meta", selector.metadata.empty()), std::pair("zone", selector.zone.empty()),
        std::pair("version", selector.version.empty())}) {
    if (!arguments.has(flag) || !is_empty) continue;
    return usage_error("--" + std::string(flag) + " must not be empty");
  }
  return selector;
}

// For messages: " with --tag a --zone b"; empty if it selects all.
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
