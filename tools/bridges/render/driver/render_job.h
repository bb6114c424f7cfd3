#pragma once

#include <functional>
#include <optional>
#include <span>
#include <stop_token>
#include <string>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/client/client.h"
#include "conclave/registry/directory.h"
#include "conclave/registry/following/outage_report.h"
#include "conclave/render/driver/rendered_file.h"
#include "conclave/render/renderer.h"

namespace conclave::render {

struct SourceOptions {
  std::vector<std::string> services{};  // the services to render, or empty for all services
  // Changes to the keys are batched for directory.publish_interval, like changes to the services.
  DirectoryOptions directory{};
  std::string selection{};  // describes the instance filter in messages, such as " with --tag a"
  std::optional<std::string> prefix{};
  bool once = false;  // if true, read once without watching, and fail if the store is unreachable
};

struct JobOptions {
  std::string template_name{};  // the path of a file, or the name of a built-in template
  SourceOptions source{};
  FileOptions file{};
  RendererOptions renderer{};
};

// Returns the text of a template file or a built-in template. `output` is the path of the rendered
// file, if any, and must not be the template itself. Errors: invalid_argument.
Result<std::string> read_template(const std::string& name, const std::string& output = {});

// Runs `conclave render`, and rereads the template on SIGHUP. It blocks until `stop` is requested
// or, with `once`, until the file is written and loaded. It fails if the services or keys cannot be
// read. With `once`, it also fails if the file could not be brought up to date.
using Job = std::function<Result<void>(Client& client, const std::stop_token& stop)>;

// Validates the template and the file without contacting the store. It forks and takes over SIGHUP,
// so call it while the process has only one thread, and before constructing Signals. Returns
// invalid_argument for a bad template, or any error of open_file().
Result<Job> prepare_job(JobOptions options, std::span<char> command_line, WarningSink tell);

}  // namespace conclave::render
