#include "conclave/runner/hooks/hook_folders.h"

#include <algorithm>
#include <filesystem>
#include <span>
#include <system_error>
#include <utility>

#include <unistd.h>

#include "conclave/base/text/display.h"
#include "conclave/base/text/spelling.h"
#include "conclave/base/text/text.h"
#include "conclave/runner/hooks/hook_file.h"

namespace conclave::runner {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view kHookNames[] = {"check",       "priority-from",    "on-leader",
                                           "on-follower", "on-demote",        "monitor",
                                           "on-detach",   "before-hand-over", "set-copies"};
// A folder needs one of these, and is refused if one of them could not run. Under the other names,
// a folder that is older than they are may have files for a purpose of its own.
constexpr auto kBasicHookNames = std::span(kHookNames).first<5>();

Error wrong_folder(const std::string& why) {
  return {Errc::invalid_argument, "--hooks: " + printable(why)};
}

Result<HookFolder> read_folder(const std::string& given, std::vector<std::string>& warnings) {
  std::error_code error;
  const fs::path root = fs::absolute(given, error);
  if (!fs::is_directory(root, error)) {
    return wrong_folder(shell_word(given) + (error ? ": " + error.message() : " is not a folder"));
  }
  HookFolder folder{.given = given,
                    .name = (root / "").lexically_normal().parent_path().filename()};
  for (const std::string_view name : kHookNames) {
    const bool is_basic = std::ranges::count(kBasicHookNames, name) != 0;
    const std::string file = root / name;
    if (fs::symlink_status(file, error).type() == fs::file_type::not_found) {
      // The user would believe that this script runs.
      if (!is_basic || !fs::exists(file + ".sh", error)) continue;
      return wrong_folder(
          std::string(file).append(".sh would not run; rename it to ").append(name));
    }
    const bool can_run = fs::is_regular_file(file, error) && ::access(file.c_str(), X_OK) == 0;
    if (is_basic && !can_run) {
      return wrong_folder(file + (error ? ": " + error.message() : " is not an executable file"));
    }
    if (!is_basic && folder.files.empty()) break;
    if (name == "monitor" && !(can_run && folder.has("check"))) {
      warnings.push_back(file + (can_run ? " is not used, because the folder has no file check"
                                         : " is not used, because it is not an executable file"));
      continue;
    }
    folder.files.emplace(name, file);
  }
  folder.keeps_check = fs::exists(root / "keep-check", error);
  if (!folder.files.empty()) return folder;
  return wrong_folder(given + " has none of the files " + joined(kBasicHookNames, ", "));
}

// The hook that somebody may have meant with that name of a file; empty: none.
std::string_view hook_meant_by(const std::string& file) {
  const std::string stem(trimmed(file.substr(0, file.find('.', 1))));
  for (const std::string_view name : kHookNames) {
    const std::size_t mistakes_allowed = name.size() < 8 ? 1 : name.size() < 12 ? 2 : 3;
    if (edit_distance(stem, name) <= mistakes_allowed) return name;
  }
  return {};
}

void warn_of_misspelt(const HookFolder& folder, std::vector<std::string>& warnings) {
  std::error_code error;
  for (fs::directory_iterator each(folder.given, error), end; !error && each != end;
       each.increment(error)) {
    const std::string file = each->path().filename();
    const std::string_view meant = hook_meant_by(file);
    const std::string text = each->path().string() + " is no hook, and does not run";
    if (!meant.empty() && meant != file && !folder.has(meant)) {
      warnings.push_back(text + "; did you mean " + std::string(meant) + "?");
    }
    // A name such as on-leader-notify is that of a helper.
    const auto is_helper_of = [&](const auto& hook) { return file.starts_with(hook.first); };
    if (meant.empty() && (file.starts_with("on-") || file.starts_with("on_")) &&
        std::ranges::none_of(folder.files, is_helper_of)) {
      warnings.push_back(text + "; the hooks are " + joined(kHookNames, ", "));
    }
  }
}

// A second --hooks used to replace the first. It still does if the two cannot be meant to work
// together, as with a shipped folder and a changed copy of it. Empty: it does not.
std::string why_replaced(const HookFolder& earlier, const HookFolder& later) {
  if (earlier.has("priority-from") && later.has("priority-from")) {
    return "both have a file priority-from";
  }
  if (std::error_code error; fs::equivalent(earlier.given, later.given, error)) {
    return "they are the same folder";
  }
  return earlier.name == later.name && earlier.name != "hooks" ? "both have the same name" : "";
}

// Each demotion starts when the one before it has ended, but after a second at the latest, and at
// once if the lease is at stake. So one that fails or hangs never keeps a service promoted.
std::string demotion_line(const std::vector<std::string>& programs) {
  std::string line;
  for (const std::string& program : std::span(programs).first(programs.size() - 1)) {
    line += program +
            " & started=\"$started $!\"\n"
            "case $CONCLAVE_REASON in cut-off | lost) turns=0 ;; *) turns=50 ;; esac\n"
            "while [ $((turns -= 1)) -ge 0 ] && kill -0 $! 2> /dev/null; do sleep 0.02; done\n";
  }
  return "started=\n" + line + programs.back() +
         "\nstatus=$?\nfor each in $started; do wait $each || status=$?; done\nexit $status";
}

}  // namespace

std::string HookFolder::line(std::string_view hook) const {
  const auto file = files.find(hook);
  return file == files.end() ? "" : "exec " + shell_word(file->second);
}

Result<HookFolders> HookFolders::read(const std::vector<std::string>& paths) {
  HookFolders all;
  for (const std::string& path : paths) {
    Result<HookFolder> folder = read_folder(path, all.warnings);
    if (!folder && &path == &paths.back()) return folder.error();
    if (!folder) {
      all.warnings.push_back(folder.error().message + "; going on without that folder");
      continue;
    }
    std::erase_if(all.folders, [&](const HookFolder& earlier) {
      const std::string why = why_replaced(earlier, *folder);
      if (why.empty()) return false;
      all.warnings.push_back("--hooks " + path + " replaces " + earlier.given + ", because ");
      all.warnings.back() += why;
      return true;
    });
    all.folders.push_back(*std::move(folder));
  }
  for (const HookFolder& folder : all.folders) {
    warn_of_misspelt(folder, all.warnings);
    for (const auto& [hook, file] : folder.files) {
      const std::string doubt = why_may_misbehave(file);
      if (!doubt.empty()) all.warnings.push_back(std::string(file).append(" ").append(doubt));
    }
  }
  return all;
}

std::string HookFolders::line(std::string_view hook) const {
  std::vector<std::string> programs;
  for (const HookFolder& folder : folders) {
    if (folder.has(hook)) programs.push_back(shell_word(folder.files.find(hook)->second));
  }
  if (programs.empty()) return {};
  // What is promoted last is the first to step back: an address leads to a database that works.
  if (hook == "on-demote" || hook == "on-follower" || hook == "on-detach") {
    std::ranges::reverse(programs);
  }
  if (hook == "on-demote" && programs.size() > 1) return demotion_line(programs);
  programs.back().insert(0, "exec ");
  return joined(programs, " && ");
}

const HookFolder* HookFolders::first_with(std::string_view hook) const {
  const auto found =
      std::ranges::find_if(folders, [&](const HookFolder& folder) { return folder.has(hook); });
  return found == folders.end() ? nullptr : &*found;
}

}  // namespace conclave::runner
