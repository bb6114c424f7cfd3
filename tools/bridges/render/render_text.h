#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/registry/directory_view.h"

namespace conclave::render {

using Values = std::map<std::string, std::string>;

// The values that a template can use.
struct RenderInput {
  std::vector<std::string> services{};  // their names; empty: all services in `view`
  std::shared_ptr<const DirectoryView> view{};
  std::string prefix{};
  const Values* keys = nullptr;  // by their names without `prefix`
  Values values{};               // those of --set
  // What selects the instances in `view`, for messages: " with --tag a".
  std::string selection{};
};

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
  // The named hosts of the instances that add_to() may add.
  std::set<std::string> named_hosts(const std::vector<std::string>& services) const;

 private:
  std::int64_t min_;
  DirectoryView::Services last_{};  // as last written with `min_` available instances or more
};

}  // namespace conclave::render
