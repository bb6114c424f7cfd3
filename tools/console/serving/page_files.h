#pragma once

#include <span>
#include <string_view>

namespace conclave::console {

struct PageFile {
  std::string_view name;
  std::string_view bytes;
};

// Returns the files of tools/console/page, which embed_page.cmake compiles into the program.
std::span<const PageFile> page_files();

}  // namespace conclave::console
