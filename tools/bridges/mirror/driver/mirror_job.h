#pragma once

#include <functional>
#include <optional>
#include <stop_token>
#include <string>

#include "conclave/base/os/file_access.h"
#include "conclave/base/result.h"
#include "conclave/client/client.h"
#include "conclave/mirror/cluster.h"

namespace conclave::mirror {

struct JobOptions {
  Options copy{};
  std::string to{};                            // a directory, or the text of the endpoints
  std::optional<ClientOptions> destination{};  // nullopt: `to` is a directory
  FileAccess access{};                         // of the directory's new files
  bool quiet = false;
};

// Runs a Copier on real clients, until `stop` is requested or, with `once`, until the copy is made.
// Errors: those of Copier::run(), and of Client::connect() for the destination.
Result<void> run_job(const JobOptions& options, Client& source,
                     const std::function<void(const std::string&)>& tell,
                     const std::stop_token& stop);

}  // namespace conclave::mirror
