#pragma once

#include <memory>
#include <optional>
#include <span>
#include <stop_token>
#include <string>

#include "conclave/base/result.h"
#include "conclave/render/driver/rendered_file.h"
#include "conclave/render/driver/source.h"
#include "conclave/render/renderer.h"

namespace conclave::render {

struct JobOptions {
  std::string template_name{};  // the path of a file, or the name of a built-in template
  SourceOptions source{};
  FileOptions file{};
  RendererOptions renderer{};
};

// The text of a template file, or of a built-in template. `output` is the path that is to be
// written, if there is one. Errors: invalid_argument.
Result<std::string> read_template(const std::string& name, const std::string& output = {});

// `conclave render` from its start to its end: it gives the Renderer the values of a Source, and
// reads the template again on SIGHUP.
class RenderJob {
 public:
  // Checks template and file, without waiting for the store. Call this while the process has only
  // one thread, and before Signals is constructed: it forks, and takes SIGHUP over. Errors:
  // invalid_argument: the template is wrong; those of RenderedFile::open().
  static Result<RenderJob> prepare(JobOptions options, std::span<char> command_line,
                                   TellOperator tell);

  // Blocks until `stop` is requested or, with `once`, until the file is written and loaded. Errors:
  // those of Source::open(); with `once`, why the file is not up to date.
  Result<void> run(Client& client, const std::stop_token& stop);

 private:
  class Hangups;

  RenderJob(JobOptions options, TellOperator tell);
  // Makes the same checks at the start as after SIGHUP.
  Result<Template> accept_template(const std::string& text) const;
  Result<Template> reread_template() const;

  JobOptions options_;
  TellOperator tell_;
  Template::Data data_ = Template::Data::services;
  std::unique_ptr<RenderedFile> file_;
  std::optional<Template> template_;
  std::shared_ptr<Hangups> hangups_;  // null with `once`
};

}  // namespace conclave::render
