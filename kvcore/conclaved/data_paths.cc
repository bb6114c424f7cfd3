#include "conclave/conclaved/data_paths.h"

#include <filesystem>
#include <system_error>

#include "conclave/base/text/display.h"
#include "conclave/conclaved/flag_values.h"

namespace conclave::server {
namespace {

// A data directory has the first three entries; --wal-dir has log-1, log-2 and so on.
bool has_member_data(const std::string& directory) {
  std::error_code error;
  for (std::filesystem::directory_iterator entry(directory, error), end; !error && entry != end;
       entry.increment(error)) {
    const std::string name = entry->path().filename().string();
    if (name == "member" || name == "log" || name == "store" || name.starts_with("log-")) {
      return true;
    }
  }
  return false;
}

}  // namespace

bool has_data_apart_from(const std::string& directory, const std::string& other) {
  std::error_code error;
  return has_member_data(directory) && !std::filesystem::equivalent(directory, other, error);
}

Result<std::string> choose_data_path(const std::string& meant, const std::string& given,
                                     const std::string& origin, std::vector<std::string>& notices) {
  // The operator may have removed the CR from the setting without renaming the directory.
  if (const std::string left = meant + "\r";
      given == meant && !meant.empty() && !has_member_data(meant) && has_member_data(left)) {
    notices.push_back(origin + " names a directory without data, but there are data in " +
                      bash_word(left) + ", which are not used");
  }
  if (given == meant || !has_data_apart_from(given, meant)) return meant;
  const std::string cause =
      origin + " has an invisible character, as from a file with Windows line ends, and ";
  if (has_member_data(meant)) {
    return invalid_flag(cause + "both " + meant + " and " + bash_word(given) +
                        " have data; move the directory away that is not to be used");
  }
  notices.push_back(cause + "the data are in " + bash_word(given) +
                    "; that directory is used for as long as the setting stays as it is");
  return given;
}

}  // namespace conclave::server
