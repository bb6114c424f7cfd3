// conclave-reference --write|--check DOCS: writes the generated pages into the manual's folder, or
// fails if those there differ. conclave-reference --man FOLDER: writes the man pages.

#include <cstdio>
#include <filesystem>
#include <map>
#include <string>
#include <string_view>
#include <system_error>

#include "conclave/base/os/file.h"
#include "conclave/reference/man_pages.h"
#include "conclave/reference/markdown.h"

int main(int argc, char** argv) {  // NOLINT(bugprone-exception-escape): only without memory
  using namespace conclave;        // NOLINT: the program's own main
  const std::string_view mode = argc == 3 ? argv[1] : "";
  if (mode != "--write" && mode != "--check" && mode != "--man") {
    std::fputs("usage: conclave-reference --write|--check DOCS, or --man FOLDER\n", stderr);
    return 2;
  }
  using Pages = std::map<std::string, std::string>;
  const Pages pages = mode == "--man" ? reference::man_pages()
                                      : Pages{{"commands.md", reference::commands_page()},
                                              {"server-flags.md", reference::server_flags_page()}};
  int status = 0;
  for (const auto& [name, text] : pages) {
    const std::filesystem::path path = std::filesystem::path(argv[2]) / name;
    std::error_code ignored;  // the write reports it
    if (mode == "--man") std::filesystem::create_directories(path.parent_path(), ignored);
    if (const Result<std::string> there = read_file(path); there && *there == text) continue;
    const Result<void> current =
        mode != "--check"
            ? write_synced(path, text)
            : Error{Errc::mismatch, path.string() + " differs from --help: run make docs"};
    if (current) continue;
    std::fprintf(stderr, "%s\n", current.error().message.c_str());
    status = 1;
  }
  return status;
}
