#include "conclave/cli/args/run_access.h"

#include <sstream>

#include "conclave/cli/format/text.h"

namespace conclave::cli {
namespace {

constexpr const char* kSemaphore = "CONCLAVE_SEMAPHORE_NAME";
constexpr const char* kId = "CONCLAVE_RUN_ID";
// A line "REVISION KEY" for each key that must have that create revision.
constexpr const char* kPermit = "CONCLAVE_PERMIT";

}  // namespace

std::vector<std::pair<std::string, std::string>> RunAccess::variables() const {
  std::string permit;
  for (const Guard& guard : guards) {
    permit += std::to_string(guard.fence().revision) + " " + guard.key() + "\n";
  }
  // Sets the id even if it is empty, so that the command does not inherit an outer semaphore's id.
  return {{kSemaphore, semaphore}, {kId, id}, {kPermit, permit}};
}

Result<RunAccess> RunAccess::from(const Environment& environment) {
  RunAccess access;
  access.semaphore = environment(kSemaphore).value_or("");
  access.id = environment(kId).value_or("");
  std::istringstream permit(environment(kPermit).value_or(""));
  for (std::string line; std::getline(permit, line);) {
    const std::size_t space = line.find(' ');
    const auto revision = parse_number(std::string_view(line).substr(0, space));
    if (!revision || space == std::string::npos) {
      return Error{Errc::invalid_argument,
                   std::string(kPermit) + " has no line \"REVISION KEY\", but: " + printable(line)};
    }
    access.guards.emplace_back(line.substr(space + 1), Fence{*revision});
  }
  if (access.semaphore.empty() || access.guards.empty()) {
    return Error{
        Errc::invalid_argument,
        "there is a checkpoint only for the COMMAND of: conclave semaphore NAME --id ID -- "
        "COMMAND"};
  }
  if (access.id.empty()) {
    return Error{Errc::invalid_argument,
                 "this permit of " + printable(access.semaphore) +
                     " has no checkpoint: conclave semaphore was started without --id"};
  }
  return access;
}

}  // namespace conclave::cli
