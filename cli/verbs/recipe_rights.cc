#include "conclave/cli/verbs/recipe_rights.h"

#include <string>

#include "conclave/once/entries.h"
#include "conclave/registry/entries.h"
#include "conclave/rollout/entries.h"
#include "conclave/semaphore/entries.h"

namespace conclave::cli {
namespace {

// The prefix of all keys that the verb uses for `name`; "" for a verb that is not about locks,
// elections, semaphores, jobs or services.
std::string keys_of(std::string_view verb, const std::string& name) {
  if (verb == "lock" || verb == "unlock" || verb == "elect") return name + "/";
  if (verb == "semaphore") return semaphore::Keys(name).root;
  if (verb.starts_with("rollout ")) return rollout::Keys(name).root;
  if (verb == "once") return once::Keys(name).root;
  if (verb == "register" || verb == "discover" || verb == "override") {
    return registry::service_prefix(name);
  }
  return "";
}

}  // namespace

Error with_needed_rights(const Arguments& arguments, Error error) {
  if (error.reason != ErrorReason::missing_right || arguments.operands.empty()) return error;
  const std::string keys = keys_of(arguments.verb->name, arguments.operands.front());
  if (keys.empty()) return error;
  const char* right = arguments.verb->name == "discover" ? "read" : "readwrite";
  error.message += std::string("; the user needs: conclave role grant-permission ROLE ") + right +
                   " '" + keys + "' --prefix";
  return error;
}

}  // namespace conclave::cli
