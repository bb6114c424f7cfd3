#include "conclave/cli/args/database_flag.h"

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <span>
#include <system_error>
#include <vector>

#include <sys/stat.h>
#include <unistd.h>

#include "conclave/base/text/url.h"
#include "conclave/cli/format/text.h"

namespace conclave::cli {
namespace {

namespace fs = std::filesystem;

struct Database {
  std::string_view name;
  std::uint16_t usual_port;
  std::uint16_t failsafe_port;
};
constexpr Database kDatabases[] = {{"postgresql", 5432, 7400}, {"redis", 6379, 7401}};

// Returns the failsafe's UDP address. A database on an unusual port may share its host with a
// second server, so the failsafe then uses the database's own port number, which is unique.
Result<std::string> failsafe_address(const Database& database, const std::string& value) {
  // `elect` completes an address that has only a port.
  const std::string stand_in = value.starts_with(':') ? "host" : "";
  Result<Url> url = parse_url("http://" + stand_in + value);
  if (!url || url->port == 0) {
    return usage_error("--database needs the server's HOST:PORT as VALUE, not " + go_quoted(value));
  }
  if (url->port == database.usual_port) url->port = database.failsafe_port;
  return url->address().substr(stand_in.size());
}

// Returns the shipped hook folder and then the user's, because a virtual IP must come second. If a
// user's folder has all three hooks below, the shipped folder is left out. HookFolders::read() also
// drops the shipped folder, with a warning, if a user's folder has priority-from.
std::string hook_folders(const Database& database, const std::vector<std::string>& given) {
  std::error_code error;
  const bool has_own_version = std::ranges::any_of(given, [&error](const std::string& folder) {
    const auto has = [&](const char* hook) { return fs::exists(fs::path(folder) / hook, error); };
    return has("priority-from") && has("on-leader") && has("on-demote");
  });
  std::string folders;
  if (!has_own_version) {
    folders = shipped_hooks(fs::read_symlink("/proc/self/exe", error), database.name).string();
    folders += '\0';
  }
  for (const std::string& folder : given) folders += folder + '\0';
  folders.pop_back();
  return folders;
}

}  // namespace

Result<std::map<std::string_view, std::string>> flags_of_database(const Arguments& arguments) {
  std::map<std::string_view, std::string> values;
  if (!arguments.takes(kDatabaseFlag) || !arguments.has(kDatabaseFlag)) return values;
  const std::string name = arguments.get(kDatabaseFlag);
  const auto* const database = std::ranges::find(kDatabases, name, &Database::name);
  if (database == std::end(kDatabases)) {
    return usage_error("--database takes postgresql or redis, not " + go_quoted(name));
  }
  const std::span<const Flag> flags = arguments.verb->flags;
  const auto is_action = [&arguments](const Flag& flag) {
    return flag.acts_on_existing && arguments.is_in_effect(flag);
  };
  if (arguments.operands.empty() || std::ranges::any_of(flags, is_action)) return values;

  values = {{"stay", "true"}, {"ttl", "10"}, {"copies", "2"}, {"register", arguments.operands[0]}};
  for (const Flag& flag : flags) {
    if (arguments.has(flag)) values.erase(flag.name);
  }
  values["hooks"] = hook_folders(*database, arguments.get(RepeatedFlag("hooks", ValueKind::path)));
  // VALUE may be missing, because `setup client --for` accepts command lines without it.
  if (arguments.operands.size() > 1 && !arguments.has(TextFlag("failsafe", ValueKind::word))) {
    const Result<std::string> address = failsafe_address(*database, arguments.operands[1]);
    if (!address) return address.error();
    values["failsafe"] = *address;
  }
  return values;
}

fs::path shipped_hooks(const fs::path& program, std::string_view database) {
  struct stat of_program {};
  if (::stat(program.c_str(), &of_program) == 0) {
    // The tarball, the wheel and the build tree have "hooks" beside the program.
    for (const char* place : {"hooks", CONCLAVE_INSTALLED_HOOKS}) {
      const fs::path hooks = (program.parent_path() / place).lexically_normal();
      struct stat found {};
      if (::lstat(hooks.c_str(), &found) != 0) continue;
      // Check the owner: beside a program in /tmp, any user could create hooks for root to run.
      const bool is_trusted =
          found.st_uid == 0 || found.st_uid == of_program.st_uid || found.st_uid == ::geteuid();
      std::error_code error;
      if (is_trusted && fs::is_directory(hooks / database, error)) return hooks / database;
    }
  }
  return fs::path("/usr/share/conclave/hooks") / database;
}

}  // namespace conclave::cli
