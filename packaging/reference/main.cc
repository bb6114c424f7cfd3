// conclave-reference --write|--check DOCS: writes the generated pages into the manual's folder, or
// fails if those there differ.

#include <cstdio>
#include <filesystem>
#include <string>
#include <string_view>
#include <utility>

#include "conclave/base/os/file.h"
#include "conclave/reference/markdown.h"

int main(int argc, char** argv) {  // NOLINT(bugprone-exception-escape): only without memory
  using namespace conclave;        // NOLINT: the program's own main
  const std::string_view mode = argc == 3 ? argv[1] : "";
  if (mode != "--write" && mode != "--check") {
    std::fputs("usage: conclave-reference --write|--check DOCS\n", stderr);
    return 2;
  }
  int status = 0;
  for (const auto& [name, text] : {std::pair("commands.md", reference::commands_page()),
                                   std::pair("server-flags.md", reference::server_flags_page())}) {
    const std::filesystem::path path = std::filesystem::path(argv[2]) / name;
    if (const Result<std::string> there = read_file(path); there && *there == text) continue;
    const Result<void> current =
        mode == "--write"
            ? write_synced(path, text)
            : Error{Errc::mismatch, path.string() + " differs from --help: run make docs"};
    if (current) continue;
    std::fprintf(stderr, "%s\n", current.error().message.c_str());
    status = 1;
  }
  return status;
}
