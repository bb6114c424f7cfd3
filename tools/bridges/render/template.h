#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/render/render_text.h"

namespace conclave::render {

// The first place in the rendered text where a key's value is missing.
struct MissingValue {
  int template_line = 0;
  // Offsets in the rendered text: where the value would be, and where that line begins and ends.
  std::size_t at = 0;
  std::size_t line_begin = 0;
  std::size_t line_end = 0;
};

struct Filled {
  std::string text{};
  // The keys that the template inserted with value.<name>, but not those that it only tested.
  std::set<std::string> present_keys{};
  std::map<std::string, MissingValue> missing_keys{};
  // Maps each list that the template used to true if it has items. Only lists that a mistyped
  // service name or prefix would leave empty are included. A list's name, such as "instance of
  // web", is worded to complete the message "there is no …".
  std::map<std::string, bool> lists{};
};

// A Mustache template that can use the names in names.h. The class is pure.
class Template {
 public:
  enum class Data : std::uint8_t { services, keys, both };

  // Returns invalid_argument, with the line number, for bad syntax or a name that cannot exist.
  static Result<Template> parse(std::string_view text, Data data);

  // fill() renders the template. It returns invalid_argument, with the line number, for a name that
  // is invalid with this input, such as a service that is not given with --service.
  //
  // `fragments` caches the text of unchanged services between calls. Use it only with the same
  // template and --set values.
  struct Fragments;
  Result<Filled> fill(const RenderInput& input, Fragments* fragments = nullptr) const;

  // Returns a warning for each set.NAME that the template inserts but `values` lacks.
  std::vector<std::string> warnings(const Values& values) const;
  // Returns true if the template uses any name other than the values of --set.
  bool uses_store() const;
  // Returns true if the template ends with a section, ignoring trailing white space.
  bool ends_with_section() const;

  struct Part;
  // The cached output of one section for one service.
  struct Fragment {
    std::shared_ptr<const ServiceView> service{};
    unsigned context_bits = 0;  // the flags that `text` was rendered with, such as `first`, as bits
    std::string text{};
    // The offset in `text` at which the output's current line begins, or nullopt if that line began
    // before this fragment.
    std::optional<std::size_t> last_line{};
  };
  struct Fragments {
    std::map<std::pair<const Part*, std::string>, Fragment> of_service{};
  };

 private:
  explicit Template(std::shared_ptr<const Part> root) : root_(std::move(root)) {}

  std::shared_ptr<const Part> root_;
};

}  // namespace conclave::render
