#include "conclave/render/driver/render_job.h"

#include <csignal>
#include <filesystem>
#include <string_view>
#include <thread>
#include <utility>

#include <poll.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "conclave/base/os/file.h"
#include "conclave/base/os/stop.h"
#include "conclave/base/os/unique_fd.h"
#include "conclave/render/driver/host_lookup.h"
#include "conclave/render/gateway_templates.h"

namespace conclave::render {
namespace {

// Release 0.1 has no built-in template with a "-" in its name, and reads a file of that name. So
// such a file goes first, unless it is where the output goes: FILE, or the shell's for --show.
std::optional<std::string_view> built_in_for(const std::string& name, const std::string& output) {
  namespace fs = std::filesystem;
  std::error_code absent;
  const bool is_users = name.find('-') != std::string::npos && fs::is_regular_file(name, absent) &&
                        !fs::is_empty(name, absent) && !fs::equivalent(name, output, absent);
  if (is_users) return std::nullopt;
  return built_in_template(name);
}

// A template of keys alone does not read the registry, to which its user may have no right.
Template::Data data_for(const SourceOptions& source, const std::string& text) {
  if (!source.prefix) return Template::Data::services;
  const bool names_services = !source.services.empty() || !source.selection.empty();
  return !names_services && Template::parse(text, Template::Data::keys) ? Template::Data::keys
                                                                        : Template::Data::both;
}

}  // namespace

// SIGHUP as a request to reload, also under nohup. Must be constructed before Signals, which leaves
// an ignored signal alone; the kernel still queues one that is blocked.
class RenderJob::Hangups {
 public:
  Hangups() {
    sigset_t hangup;
    sigemptyset(&hangup);
    sigaddset(&hangup, SIGHUP);
    ::pthread_sigmask(SIG_BLOCK, &hangup, nullptr);
    struct sigaction ignore {};
    ignore.sa_handler = SIG_IGN;
    ::sigaction(SIGHUP, &ignore, nullptr);
    signals_ = UniqueFd(::signalfd(-1, &hangup, SFD_CLOEXEC | SFD_NONBLOCK));
  }

  // Calls `wait` with a token that a SIGHUP stops, too. Returns whether one has come.
  template <class Wait>
  bool during(const std::stop_token& stop, const Wait& wait) const {
    std::stop_source wake;
    const std::stop_callback stopped(stop, [&wake] { wake.request_stop(); });
    const std::jthread listener([&](const std::stop_token& ended) {
      const StopEvent end(ended);
      pollfd sources[2] = {{signals_.get(), POLLIN, 0}, {end.fd(), POLLIN, 0}};
      if (::poll(sources, 2, -1) > 0) wake.request_stop();
    });
    wait(wake.get_token());
    signalfd_siginfo info{};
    return ::read(signals_.get(), &info, sizeof(info)) > 0;
  }

 private:
  UniqueFd signals_;
};

Result<std::string> read_template(const std::string& name, const std::string& output) {
  if (const auto known = built_in_for(name, output)) return std::string(*known);
  if (std::error_code absent; std::filesystem::equivalent(name, output, absent)) {
    return Error{Errc::invalid_argument, "FILE would overwrite the template " + name};
  }
  if (auto text = read_file(name)) return text;
  std::string names;
  for (const BuiltInTemplate& each : built_in_templates()) {
    if (!names.empty()) names += &each == &built_in_templates().back() ? " and " : ", ";
    names += each.name;
  }
  return Error{Errc::invalid_argument,
               "cannot read the template " + name + "; those that come with it are " + names};
}

RenderJob::RenderJob(JobOptions options, TellOperator tell)
    : options_(std::move(options)), tell_(std::move(tell)) {}

Result<RenderJob> RenderJob::prepare(JobOptions options, std::span<char> command_line,
                                     TellOperator tell) {
  const Result<std::string> text = read_template(options.template_name, options.file.path);
  if (!text) return text.error();
  RenderJob job(std::move(options), std::move(tell));
  job.data_ = data_for(job.options_.source, *text);
  auto file = RenderedFile::open(job.options_.file, command_line);
  if (!file) return file.error();
  job.file_ = std::move(*file);
  Result<Template> accepted = job.accept_template(*text);
  if (!accepted) return accepted.error();
  job.template_ = std::move(*accepted);
  if (!job.options_.renderer.once) job.hangups_ = std::make_shared<Hangups>();
  return job;
}

Result<Template> RenderJob::accept_template(const std::string& text) const {
  const std::string& name = options_.template_name;
  const auto wrong = [&name](const Error& error) {
    return Error{Errc::invalid_argument, name + ": " + error.message};
  };
  const Values& values = options_.renderer.values;
  Result<Template> parsed = Template::parse(text, data_);
  if (!parsed) return wrong(parsed.error());
  const Result<Filled> tried =
      parsed->fill({.services = options_.source.services, .values = values});
  if (!tried) return wrong(tried.error());
  // If the file cannot be read, the next round says so.
  if (const auto old = file_->read()) {
    if (const Result<void> whole = check_template(*parsed, *old, values); !whole)
      return wrong(whole.error());
  }
  if (options_.renderer.quiet) return parsed;
  if (text.empty()) tell_("the template " + name + " is empty");
  const std::string where = name + ": ";
  for (const std::string& warning : parsed->warnings(values)) tell_(where + warning);
  return parsed;
}

Result<Template> RenderJob::reread_template() const {
  const std::string& name = options_.template_name;
  if (std::error_code absent; !std::filesystem::is_regular_file(name, absent)) {
    return Error{Errc::io, name + " is no file that can be read again"};
  }
  const Result<std::string> text = read_file(name);
  if (!text) return text.error();
  return accept_template(*text);
}

Result<void> RenderJob::run(Client& client, const std::stop_token& stop) {
  CONCLAVE_CHECK(template_.has_value(), "prepare() has read the template");
  const bool is_built_in = built_in_for(options_.template_name, options_.file.path).has_value();
  file_->stop_by(stop);
  Source source(client, options_.source, tell_);
  if (Result<void> opened = source.open(data_, stop); !opened) return opened;
  HostLookup hosts(stop);
  Renderer renderer(*template_, *file_, hosts, options_.renderer);
  while (!stop.stop_requested()) {
    const Round round = renderer.round(source.input());
    for (const std::string& line : round.lines) tell_(line);
    if (!hangups_ && !round.repeats_reload) return round.outcome;
    const Instant deadline = BootClock::now() + round.next_within;
    const auto wait = [&](const std::stop_token& wake) { source.wait(wake, deadline); };
    if (!hangups_) wait(stop);
    if (!hangups_ || !hangups_->during(stop, wait) || is_built_in) continue;
    Result<Template> text = reread_template();
    if (!text) {
      tell_("the template stays as it was: " + text.error().message);
      continue;
    }
    renderer.set_template(std::move(*text));
    if (!options_.renderer.quiet) tell_("has read the template again");
  }
  return {};
}

}  // namespace conclave::render
