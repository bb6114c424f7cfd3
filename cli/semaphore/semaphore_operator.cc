#include "conclave/cli/semaphore/semaphore_operator.h"

#include <cstdint>
#include <utility>

#include "conclave/cli/args/semaphore_flags.h"
#include "conclave/cli/format/text.h"
#include "conclave/cli/semaphore/semaphore_text.h"
#include "conclave/cli/turns/queue_text.h"
#include "conclave/semaphore/entries.h"

namespace conclave::cli {
namespace {

Result<void> check_format(const Arguments& arguments) {
  const std::string format = arguments.text("write-out");
  if (format == "simple" || format == "json") return {};
  return Error{Errc::invalid_argument, "--status goes with --write-out simple or json"};
}

int show(const Arguments& arguments, const std::string& name) {
  if (auto good = check_format(arguments); !good) return fail(good.error());
  if (arguments.is_set("watch")) return watch_semaphore(arguments, name);
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  const auto state = Semaphore::status(*client, name);
  if (!state) return fail(of_store(state.error()));
  return print(arguments.text("write-out") == "json" ? semaphore_json(name, *state)
                                                     : semaphore_text(name, *state, {}));
}

// Changes the fields that the arguments name. Creates the semaphore if there is none.
int set_limit(const Arguments& arguments, const std::string& name) {
  if (arguments.has("limit")) {
    return fail({Errc::invalid_argument, "--set-limit names the new limit; leave --limit out"});
  }
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  const auto state = Semaphore::status(*client, name);
  // refused: the stored limit cannot be read, so it is replaced as a whole.
  const bool anew =
      !state && (state.error().code == Errc::not_found || state.error().code == Errc::refused);
  if (!state && !anew) return fail(of_store(state.error()));
  const auto limit = with_named_fields(arguments, anew ? SemaphoreLimit() : state->limit);
  if (!limit) return fail(limit.error());
  if (const auto set = Semaphore::set_limit(*client, name, *limit); !set) return fail(set.error());
  return print("limit of " + name_text(name) + " is " + limit->text() + "\n");
}

// Connects to the store, makes a change, and prints `done`.
template <class Change>
int change(const Arguments& arguments, Change make_change, const std::string& done) {
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  const Result<void> changed = make_change(*client);
  if (!changed) return fail(of_store(changed.error()));
  return print(done + "\n");
}

int release(const Arguments& arguments, const std::string& name) {
  const std::string id = arguments.text("release");
  return change(
      arguments, [&](Store& store) { return Semaphore::release_holder(store, name, id); },
      "permit of " + name_text(name) + " taken from " + name_text(id));
}

int freeze(const Arguments& arguments, const std::string& name) {
  const std::string reason = arguments.has("reason") ? arguments.text("reason") : "by an operator";
  return change(
      arguments, [&](Store& store) { return Semaphore::freeze(store, name, reason); },
      name_text(name) + " is frozen: nobody gets in until --unfreeze");
}

int unfreeze(const Arguments& arguments, const std::string& name) {
  return change(
      arguments, [&](Store& store) { return Semaphore::unfreeze(store, name); },
      name_text(name) + " is not frozen, and its failures are forgiven");
}

int forget(const Arguments& arguments, const std::string& name) {
  const std::string id = arguments.text("forget");
  return change(
      arguments, [&](Store& store) { return Semaphore::forget(store, name, id); },
      "run " + name_text(id) + " of " + name_text(name) + " forgotten, with its checkpoint");
}

enum class Takes : std::uint8_t { nothing, limit, id };

struct Operation {
  const char* flag;
  Takes value;
  int (*run)(const Arguments&, const std::string& name);
};
constexpr Operation kOperations[] = {
    {"status", Takes::nothing, show},       {"watch", Takes::nothing, show},
    {"set-limit", Takes::limit, set_limit}, {"release", Takes::id, release},
    {"freeze", Takes::nothing, freeze},     {"unfreeze", Takes::nothing, unfreeze},
    {"forget", Takes::id, forget},
};

// Refuses a command or flags that would have no effect on the operation.
Result<void> check_other_arguments(const Arguments& arguments, const Operation& operation) {
  const std::string flag = "--" + std::string(operation.flag);
  if (!arguments.command.empty()) {
    return Error{Errc::invalid_argument,
                 flag + " runs no COMMAND: " + printable(arguments.command.front())};
  }
  if (operation.value != Takes::limit && names_limit(arguments)) {
    return Error{Errc::invalid_argument, flag + " changes no limit: that is for --set-limit"};
  }
  return {};
}

}  // namespace

int list_semaphores(const Arguments& arguments) {
  if (auto good = check_format(arguments); !good) return fail(good.error());
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  const auto names = Semaphore::names(*client);
  if (!names) return fail(names.error());
  for (const std::string& name : *names) {
    const auto state = Semaphore::status(*client, name);
    // Its limit has been deleted.
    if (!state && state.error().code == Errc::not_found) continue;
    if (!state) return fail(of_store(state.error()));
    const bool json = arguments.text("write-out") == "json";
    const int status =
        print(json ? semaphore_json(name, *state) : semaphore_line(name, *state, {}));
    if (status != 0) return status;
  }
  return 0;
}

std::optional<int> operate_semaphore(const Arguments& arguments, const std::string& name) {
  const Operation* asked = nullptr;
  for (const Operation& operation : kOperations) {
    const bool given = operation.value == Takes::nothing ? arguments.is_set(operation.flag)
                                                         : arguments.has(operation.flag);
    if (!given) continue;
    if (asked != nullptr && asked->run != operation.run) {
      return fail({Errc::invalid_argument, "--" + std::string(asked->flag) + " and --" +
                                               operation.flag + " do not go together"});
    }
    asked = &operation;
  }
  if (arguments.has("reason") && (asked == nullptr || asked->run != freeze)) {
    return fail({Errc::invalid_argument, "--reason goes with --freeze"});
  }
  if (asked == nullptr) return std::nullopt;
  if (auto good = check_other_arguments(arguments, *asked); !good) return fail(good.error());
  if (asked->value == Takes::id) {
    const auto good = semaphore::check_part("id", arguments.text(asked->flag));
    if (!good) return fail(good.error());
  }
  return asked->run(arguments, name);
}

}  // namespace conclave::cli
