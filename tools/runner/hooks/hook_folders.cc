#include "conclave/runner/hooks/hook_folders.h"

#include <algorithm>
#include <filesystem>
#include <span>
#include <system_error>
#include <utility>

#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/spelling.h"
#include "conclave/base/text/text.h"
#include "conclave/runner/hooks/hook_file.h"

namespace conclave::runner {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view kHookNames[] = {"check",       "priority-from",    "on-leader",
                                           "on-follower", "on-demote",        "monitor",
                                           "on-detach",   "before-hand-over", "set-copies"};
// A folder needs at least one of these five hooks, and is refused if any of the five cannot run.
// The other hook names were added later, so an older folder may use them for unrelated files.
constexpr auto kBasicHookNames = std::span(kHookNames).first<5>();

Error wrong_folder(const std::string& why) {
  return {Errc::invalid_argument, "--hooks: " + printable(why)};
}

Result<HookFolder> read_folder(const std::string& given, const HookFolders::HasFlag& has_flag,
                               std::vector<std::string>& warnings) {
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
      // Refuse a name such as on-leader.sh, because the user would believe that the script runs.
      if (!is_basic || has_flag(name) || !fs::exists(file + ".sh", error)) continue;
      return wrong_folder(
          std::string(file).append(".sh would not run; rename it to ").append(name));
    }
    const bool can_run = fs::exists(file, error) && is_executable_file(file);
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

// Returns the hook of which `file` may be a misspelling, or "" if there is none.
std::string_view hook_meant_by(const std::string& file) {
  const std::string stem(trimmed(file.substr(0, file.find('.', 1))));
  for (const std::string_view name : kHookNames) {
    const std::size_t mistakes_allowed = name.size() < 8 ? 1 : name.size() < 12 ? 2 : 3;
    if (edit_distance(stem, name) <= mistakes_allowed || "on-" + file == name) return name;
  }
  return {};
}

// Whether `file` is a backup or a disabled copy, made by an editor, a package manager or the user.
bool is_put_aside(const std::string& file) {
  constexpr std::string_view kSuffixes[] = {".dpkg-", ".rpm", ".ucf-",     ".orig",   ".bak",
                                            ".old",   ".swp", ".disabled", ".sample", ".example"};
  return file.ends_with('~') || std::ranges::any_of(kSuffixes, [&](std::string_view suffix) {
           return file.contains(suffix);
         });
}

// Refuses a misspelt hook. It would silently never run, which could leave a service promoted.
Result<void> refuse_misspelt(const HookFolder& folder, const HookFolders::HasFlag& has_flag,
                             std::vector<std::string>& warnings) {
  std::error_code error;
  for (fs::directory_iterator each(folder.given, error), end; !error && each != end;
       each.increment(error)) {
    const std::string path = each->path();
    const std::string file = each->path().filename();
    const std::string_view meant = hook_meant_by(file);
    if (meant == file || folder.has(meant) || has_flag(meant) || is_put_aside(file)) continue;
    // "check" and "monitor" are common words, as in check.conf or a folder named checks.
    const bool is_data = (meant == "check" || meant == "monitor") && !is_executable_file(path);
    if (!meant.empty() && !is_data) {
      return wrong_folder(formatted(
          "{} would not run; rename it to {}, or move it away if it is no hook", path, meant));
    }
    // A name such as on-leader-notify is taken for a helper script of that hook.
    const auto is_helper_of = [&](std::string_view hook) { return file.starts_with(hook); };
    if ((!file.starts_with("on-") && !file.starts_with("on_")) ||
        std::ranges::any_of(kHookNames, is_helper_of)) {
      continue;
    }
    const std::string text =
        path + " is no hook, and does not run; the hooks are " + joined(kHookNames, ", ");
    if (!folder.has("on-leader") || !folder.has("on-demote")) return wrong_folder(text);
    warnings.push_back(text);
  }
  return {};
}

// Returns why `later` replaces `earlier`, or "" if it does not. A folder is replaced if the two
// cannot be meant to work together, as with a shipped folder and a changed copy of it.
std::string why_replaced(const HookFolder& earlier, const HookFolder& later) {
  if (earlier.has("priority-from") && later.has("priority-from")) {
    return "both have a file priority-from";
  }
  if (std::error_code error; fs::equivalent(earlier.given, later.given, error)) {
    return "they are the same folder";
  }
  return earlier.name == later.name && earlier.name != "hooks" ? "both have the same name" : "";
}

// Runs the demote hooks in order. Each starts when the previous hook ends, or after a second. If
// the lease is lost or expiring, all start at once. So a broken hook cannot block the others.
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

Result<HookFolders> HookFolders::read(const std::vector<std::string>& paths,
                                      const HasFlag& has_flag) {
  HookFolders all;
  for (const std::string& path : paths) {
    Result<HookFolder> folder = read_folder(path, has_flag, all.warnings);
    if (!folder) return folder.error();
    for (auto earlier = all.folders.begin(); earlier != all.folders.end();) {
      const std::string why = why_replaced(*earlier, *folder);
      if (why.empty()) {
        ++earlier;
        continue;
      }
      const std::string text =
          std::string(path).append(" replaces ").append(earlier->given).append(", because ") + why;
      for (const std::string_view hook : {"priority-from", "on-leader", "on-demote"}) {
        if (!earlier->has(hook) || folder->has(hook)) continue;
        return wrong_folder(formatted("{}, but has no {}; give only one of them", text, hook));
      }
      all.warnings.push_back("--hooks " + text);
      earlier = all.folders.erase(earlier);
    }
    all.folders.push_back(*std::move(folder));
  }
  for (const HookFolder& folder : all.folders) {
    if (const auto spelt = refuse_misspelt(folder, has_flag, all.warnings); !spelt)
      return spelt.error();
    for (const auto& [hook, file] : folder.files) {
      const std::string doubt = why_may_misbehave(file);
      if (doubt.empty()) continue;
      const std::string text = std::string(file).append(" ").append(doubt);
      // A flawed script can exit with 0 although it has demoted nothing.
      if (hook == "on-demote") return wrong_folder(text);
      all.warnings.push_back(text);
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
  // Reverse the order of promotion, so that a virtual address never leads to a demoted service.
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
