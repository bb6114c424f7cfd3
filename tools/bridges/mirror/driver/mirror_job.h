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
  std::string to{};  // the value of --to: a directory's path or a cluster's endpoints
  std::optional<ClientOptions> destination{};  // the target cluster, or nullopt for a directory
  FileAccess access{};                         // the owner and mode of new files in the directory
  bool quiet = false;
};

// Runs a Copier with real clients until `stop` is requested or, with Options::once, until one copy
// is complete. Returns any error of Copier::run(), or of connecting to the destination.
Result<void> run_job(const JobOptions& options, Client& source,
                     const std::function<void(const std::string&)>& tell,
                     const std::stop_token& stop);

}  // namespace conclave::mirror
