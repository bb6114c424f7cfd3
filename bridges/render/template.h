#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "conclave/base/result.h"
#include "conclave/render/render_text.h"

namespace conclave::render {

// The first place at which a value is missing from a text.
struct Hole {
  int template_line = 0;
  std::string before{};  // what the text has before it, on its line
  std::string line{};    // all of that line
};

struct Filled {
  std::string text{};
  // The keys that the template has asked for as value.<name>, other than by a section.
  std::set<std::string> had{};
  std::map<std::string, Hole> lacked{};
};

// A template in the language of Mustache, with the names of names.h. Pure.
class Template {
 public:
  enum class Data : std::uint8_t { services, keys };

  // Errors: invalid_argument, with the line: the syntax is wrong, or the data can never have a
  // name.
  static Result<Template> parse(std::string_view text, Data data);

  // Errors: invalid_argument, with the line: a name that only these data show to be wrong, such as
  // one that --set does not give.
  Result<Filled> fill(const RenderInput& input) const;

  struct Part;

 private:
  explicit Template(std::shared_ptr<const Part> root) : root_(std::move(root)) {}

  std::shared_ptr<const Part> root_;
};

}  // namespace conclave::render
