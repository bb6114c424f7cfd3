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

// The first place at which a value is missing from a text.
struct MissingValue {
  int template_line = 0;
  // Positions in the text: where the value would be, and where that line begins and ends.
  std::size_t at = 0;
  std::size_t line_begin = 0;
  std::size_t line_end = 0;
};

struct Filled {
  std::string text{};
  // The keys that the template has asked for as value.<name>, other than by a section.
  std::set<std::string> present_keys{};
  std::map<std::string, MissingValue> missing_keys{};
  // The lists that the template has used and that the user has named, so that a typo empties them,
  // and whether each has an item. They are called as in "there is no instance of web".
  std::map<std::string, bool> lists{};
};

// A template in the language of Mustache, with the names of names.h. Pure.
class Template {
 public:
  enum class Data : std::uint8_t { services, keys, both };

  // Errors: invalid_argument, with the line: the syntax is wrong, or the data can never have a
  // name.
  static Result<Template> parse(std::string_view text, Data data);

  // Errors: invalid_argument, with the line: a name that only these data show to be wrong, such as
  // a service that is not among those of --service.
  //
  // With `fragments`, the text of a service that has not changed is taken from the last call. They
  // are for one template and one set of --set.
  struct Fragments;
  Result<Filled> fill(const RenderInput& input, Fragments* fragments = nullptr) const;

  // One line for each set.NAME that is written although `values` lacks it.
  std::vector<std::string> warnings(const Values& values) const;
  // Whether it has a tag for anything other than the values of --set.
  bool uses_store() const;
  // Whether only blanks and line ends follow its last section.
  bool ends_with_section() const;

  struct Part;
  // What a section has written for a service.
  struct Fragment {
    std::shared_ptr<const ServiceView> service{};
    unsigned context_bits = 0;  // all else on which the text depends, as bits
    std::string text{};
    std::optional<std::size_t> last_line{};  // where in `text` it begins; nullopt: before
  };
  struct Fragments {
    std::map<std::pair<const Part*, std::string>, Fragment> of_service{};
  };

 private:
  explicit Template(std::shared_ptr<const Part> root) : root_(std::move(root)) {}

  std::shared_ptr<const Part> root_;
};

}  // namespace conclave::render
