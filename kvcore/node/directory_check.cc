#include "conclave/node/directory_check.h"

#include <cerrno>
#include <filesystem>
#include <system_error>

#include <sys/stat.h>

namespace conclave::server {
namespace {

std::string absolute_or_same(const std::string& path) {
  std::error_code error;
  const std::filesystem::path full = std::filesystem::absolute(path, error);
  return error ? path : full.string();
}

bool surely_has_no_segment(const std::string& log) {
  std::error_code error;
  std::filesystem::directory_iterator file(log, error);
  for (; !error && file != std::filesystem::directory_iterator(); file.increment(error)) {
    if (file->path().extension() == ".log") return false;
  }
  return !error;
}

Error gone_under_member(const std::string& path) {
  return {Errc::io, path + " was deleted or moved while this member ran; the member stops, since " +
                        "what it writes would be lost"};
}

}  // namespace

DirectoryCheck::DirectoryCheck(const DataDirectory& directory)
    : directory_(absolute_or_same(directory.path())) {
  struct stat status {};
  if (::stat(directory_.log().c_str(), &status) == 0) log_.emplace(status.st_dev, status.st_ino);
}

Result<void> DirectoryCheck::run() const {
  if (!log_) return {};
  const std::string log = directory_.log();
  struct stat status {};
  const bool is_other = ::stat(log.c_str(), &status) == 0
                            ? std::pair(status.st_dev, status.st_ino) != *log_
                            : errno == ENOENT || errno == ENOTDIR;
  if (is_other || surely_has_no_segment(log)) return gone_under_member(log);
  const Result<bool> has_store = directory_.has_store();
  if (has_store && !*has_store) return gone_under_member(directory_.store());
  return {};
}

}  // namespace conclave::server
