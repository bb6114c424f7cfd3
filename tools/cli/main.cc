#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <span>
#include <string>
#include <system_error>
#include <vector>

#include "conclave/base/os/program_start.h"
#include "conclave/base/os/resources.h"
#include "conclave/base/text/key_namespace.h"
#include "conclave/cli/args/likely_mistakes.h"
#include "conclave/cli/args/parse.h"
#include "conclave/cli/args/secrets.h"
#include "conclave/cli/args/settings.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/cli/verbs/verb_table.h"
#include "conclave/client/grpc/process_settings.h"
#include "conclave/client/settings/variables.h"
#include "conclave/runner/exit_status.h"
#include "conclave/runner/guardian/notice.h"

namespace {

using conclave::client::process_variable;

// The bytes of all arguments, which the kernel lays out one after another.
std::span<char> command_line(int argc, char** argv) {
  char* end = argv[0] + std::strlen(argv[0]) + 1;
  for (int i = 1; i < argc && argv[i] == end; ++i) end += std::strlen(argv[i]) + 1;
  return {argv[0], end};
}

// Every program that we start inherits these, so a `conclave` in a hook works on the same keys.
void export_inherited_flags(const conclave::cli::Arguments& arguments) {
  using namespace conclave::cli;  // NOLINT: the command's own main
  const auto set = [](const std::string& name, const std::string& value) {
    ::setenv(name.c_str(), value.c_str(), 1);  // NOLINT(concurrency-mt-unsafe): one thread yet
  };
  for (const FlagId flag :
       {FlagId(kNamespaceFlag), FlagId(kBareNamespaceFlag), FlagId(kAutoSyncIntervalFlag)}) {
    if (arguments.has(flag)) set(variable_of(flag), arguments.raw_text(flag));
  }
  // A hook must still work if somebody edits the settings file while the unit runs.
  ::unsetenv("CONCLAVE_UNIT_SETTINGS");  // NOLINT(concurrency-mt-unsafe): one thread yet
  using conclave::client::kSettingsFileVariable;
  std::string file =
      process_variable(kSettingsFileVariable).value_or(conclave::client::kClientSettingsPath);
  std::error_code missing;
  // The program may change its directory.
  if (!file.starts_with('/') && std::filesystem::is_regular_file(file, missing)) {
    file = std::filesystem::absolute(file, missing);
    set(kSettingsFileVariable, file);
  }
  if (arguments.has(kNamespaceFlag) && arguments.get(kNamespaceFlag).empty())
    set(conclave::client::kNoNamespaceVariable, file);
}

}  // namespace

// The dynamic linker runs this before the constructors of any library.
[[gnu::section(".preinit_array"),
  gnu::used]] static void (*const before_libraries)() = conclave::occupy_standard_descriptors;

int main(int argc, char** argv) {
  using namespace conclave::cli;  // NOLINT: the command's own main
  conclave::serve_as_first_process();
  conclave::exit_on_shortage("conclave");
  conclave::client::turn_off_deadlock_search();
  conclave::client::keep_openssl_at_exit();
  const std::vector<std::string> words(argv + 1, argv + argc);
  auto arguments = parse_with_settings(words, all_verbs(), process_variable);
  if (!arguments) return fail(arguments.error());
  if (arguments->help || words.empty()) {
    const std::string_view command =
        arguments->verb != nullptr ? arguments->verb->name : arguments->group;
    if (arguments->help_is_short && !command.empty()) {
      const std::string text = short_help_text(all_verbs(), command);
      if (!arguments->help_error) return print(text);
      // The program's output may be redirected into a file, which must not get the help.
      std::fputs(text.c_str(), stderr);
      return fail(*arguments->help_error);
    }
    const std::string text = arguments->verb != nullptr  ? help_text(*arguments->verb)
                             : !arguments->group.empty() ? help_text(all_verbs(), arguments->group)
                                                         : help_text(all_verbs());
    if (!words.empty()) return print(text);
    std::fputs(text.c_str(), stderr);
    return static_cast<int>(conclave::ExitStatus::usage);
  }
  if (arguments->verb == nullptr) {
    return fail({conclave::Errc::invalid_argument, "no command is named; see conclave --help"});
  }
  hide_passwords(*arguments, {argv + 1, static_cast<std::size_t>(argc - 1)});
  if (auto read = arguments->read_password_files(read_password_file); !read) {
    return fail(read.error());
  }
  export_inherited_flags(*arguments);
  if (arguments->has(kNamespaceFlag))
    conclave::set_namespace_of_advice(arguments->get(kNamespaceFlag));
  explain_failures_with(unread_variables(*arguments, process_variable));
  conclave::explain_remarks_with(take_explanation);
  // `setup` finds its cluster in its own files, and `completion` runs while the user types.
  if (!arguments->verb->name.starts_with("setup ") && arguments->verb->name != "completion") {
    comment_on_connecting(*arguments);
  }
  for (const std::string& warning : arguments->warnings) say("warning: " + warning);
  for (const std::string& hint : likely_mistakes(*arguments)) say("hint: " + hint);
  arguments->command_line = command_line(argc, argv);
  return arguments->verb->run(*arguments);
}
