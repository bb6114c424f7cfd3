#pragma once

#include <filesystem>
#include <string>

namespace conclave {

// The system's text for the errno with which `path` could not be opened for reading. If the file or
// one of its folders admits a group that this process is not in, the text names that group.
std::string read_failure_text(const std::filesystem::path& path, int error_number);

}  // namespace conclave
