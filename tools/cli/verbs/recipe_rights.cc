#include "conclave/cli/verbs/recipe_rights.h"

#include "conclave/session/summary.h"

namespace conclave::cli {

std::string grant_command(const std::string& access, const std::string& key,
                          const std::string& end) {
  return "conclave role grant-permission ROLE " + access + " '" + key + "' " +
         (end.empty() ? "--prefix" : "'" + end + "'");
}

std::string rights_of_reader(const summary::Recipe& recipe, const std::string& item) {
  return "the user needs: " + grant_command("read", recipe.prefixes_of(item).front());
}

Error with_needed_rights(const Arguments& arguments, Error error) {
  const Verb& verb = *arguments.verb;
  if (error.reason != ErrorReason::missing_right) return error;
  if (verb.recipe == nullptr || arguments.operands.empty()) return error;
  const std::string& item = arguments.operands.front();
  if (verb.needed_rights != nullptr) {
    error.message += "; " + verb.needed_rights(*verb.recipe, item);
  } else {
    error.message +=
        "; the user needs: " + grant_command("readwrite", verb.recipe->prefixes_of(item).front());
  }
  return error;
}

}  // namespace conclave::cli
