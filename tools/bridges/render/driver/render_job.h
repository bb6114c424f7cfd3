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
  std::vector<std::string> services{};  // empty: all
  // Its publish_interval is also the time for which changes of the keys are collected.
  DirectoryOptions directory{};
  std::string selection{};  // as in RenderInput
  std::optional<std::string> prefix{};
  bool once = false;  // the keys are read but not followed, and an unreachable store is an error
};

struct JobOptions {
  std::string template_name{};  // the path of a file, or the name of a built-in template
  SourceOptions source{};
  FileOptions file{};
  RendererOptions renderer{};
};

// The text of a template file, or of a built-in template. `output` is the path that is to be
// written, if there is one. Errors: invalid_argument.
Result<std::string> read_template(const std::string& name, const std::string& output = {});

// `conclave render` from its start to its end: it gives the Renderer the services and the keys, and
// reads the template again on SIGHUP. Blocks until `stop` is requested or, with `once`, until the
// file is written and loaded. Errors: those of Directory::open() or of reading the keys; with
// `once`, why the file is not up to date.
using Job = std::function<Result<void>(Client& client, const std::stop_token& stop)>;

// Checks template and file, without waiting for the store. Call this while the process has only one
// thread, and before Signals is constructed: it forks, and takes SIGHUP over. Errors:
// invalid_argument: the template is wrong; those of open_file().
Result<Job> prepare_job(JobOptions options, std::span<char> command_line, WarningSink tell);

}  // namespace conclave::render
