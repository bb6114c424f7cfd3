#pragma once

#include <optional>
#include <span>
#include <string_view>

namespace conclave::render {

// A built-in template with "-" in its name renders only the services, for the user to include. The
// others render a complete configuration, which routes the path /<label>/… to each service.
struct BuiltInTemplate {
  std::string_view name;
  std::string_view text;
};

std::span<const BuiltInTemplate> built_in_templates();
std::optional<std::string_view> built_in_template(std::string_view name);

}  // namespace conclave::render
