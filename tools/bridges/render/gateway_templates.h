#pragma once

#include <optional>
#include <span>
#include <string_view>

namespace conclave::render {

// A template whose name has a "-" has only the services, for a configuration that includes it. The
// others are whole configurations, in which the path /<label>/… leads to the service.
struct BuiltInTemplate {
  std::string_view name;
  std::string_view text;
  std::string_view check;  // for --help: the flag by which the gateway checks the file
};

std::span<const BuiltInTemplate> built_in_templates();
// The text; nullopt: there is no such template.
std::optional<std::string_view> built_in_template(std::string_view name);

}  // namespace conclave::render
