#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/registry/directory_view.h"
#include "conclave/store/types.h"

namespace conclave::cli {

// The values that a template can use.
struct RenderInput {
  std::vector<std::string> services{};  // their names; empty: all services in `view`
  std::shared_ptr<const DirectoryView> view{};
  std::string prefix{};  // with which all `keys` begin
  std::vector<KeyValue> keys{};
  std::map<std::string, std::string> values{};  // those of --set
};

// Fills in a template in the language of Mustache. Pure. These names are known:
//
//   services   those of --service, or all that have an instance, sorted by name. Each has
//     name
//     label: the name, in which each character other than letters, digits, "-", "_" and a single
//              "." becomes ".." and two hexadecimal digits; so no two services have the same
//     small_label: the same, but capital letters are replaced, too; for case-insensitive uses
//     instances: all; available: only those that get requests. Each instance has
//       id label address host port status weight zone version missing metadata.<name>
//       where ":" stays as it is in the label
//   keys       those that begin with --prefix, in order. Each has key, value, and name: the key
//              without the prefix
//   value      value.<name> is the value of that key, if its name has no "."
//   set        set.<name> is the value of --set
//
// Values are not escaped; addresses and labels contain no character that ends a word. Errors:
// invalid_argument: the template is wrong; the message says where.
Result<std::string> render(const std::string& text, const RenderInput& input);

// A changed view, with a message for the operator about each change.
struct AdjustedView {
  std::shared_ptr<const DirectoryView> view{};
  std::vector<std::string> notes{};
};

// The hosts in the instances' addresses that are names, not IP addresses.
std::set<std::string> named_hosts(const RenderInput& input);
// The view without the instances at `hosts`.
AdjustedView without_hosts(const std::shared_ptr<const DirectoryView>& view,
                           const std::set<std::string>& hosts);

// Keeps the file from losing the last instances of a service. If a service had at least `min`
// instances that got requests when the file was written, and now has fewer, the former ones are
// added to the present ones.
class LastInstances {
 public:
  explicit LastInstances(std::int64_t min) : min_(min) {}

  AdjustedView add_to(const std::shared_ptr<const DirectoryView>& view) const;
  // Call this when the file has been written with what add_to() returned for `view`.
  void written(const DirectoryView& view);

 private:
  std::int64_t min_;
  DirectoryView::Services last_{};  // as last written with `min_` available instances or more
};

// A whole configuration for "nginx", "haproxy" or "caddy", in which the path /<label>/… leads to
// the service. nullopt: there is no such template.
std::optional<std::string_view> built_in_template(std::string_view name);

}  // namespace conclave::cli
