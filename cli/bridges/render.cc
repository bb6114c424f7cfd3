#include <csignal>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include <poll.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "conclave/base/os/file.h"
#include "conclave/cli/bridges/render_source.h"
#include "conclave/cli/bridges/rendered_file.h"
#include "conclave/cli/exit_status.h"
#include "conclave/cli/signals.h"
#include "conclave/cli/verbs/verb_table.h"
#include "conclave/render/renderer.h"

namespace conclave::cli {
namespace {

// Release 0.1 has no built-in template with a "-" in its name, and reads a file of that name. So
// such a file goes first, unless it is where the output goes: FILE, or the shell's for --show.
std::optional<std::string_view> built_in_for(const Arguments& arguments) {
  namespace fs = std::filesystem;
  const std::vector<std::string>& operands = arguments.operands;
  const std::string& name = operands.at(0);
  std::error_code absent;
  const bool is_users = name.find('-') != std::string::npos && fs::is_regular_file(name, absent) &&
                        !fs::is_empty(name, absent) &&
                        !(operands.size() > 1 && fs::equivalent(name, operands[1], absent));
  if (is_users) return std::nullopt;
  return render::built_in_template(name);
}

Result<std::string> text_of_template(const Arguments& arguments) {
  const std::string& name = arguments.operands.at(0);
  if (const auto known = built_in_for(arguments)) return std::string(*known);
  if (auto text = read_file(name)) return text;
  return Error{Errc::invalid_argument,
               "cannot read the template " + name +
                   "; those that come with it are nginx-upstreams, haproxy-backends, "
                   "caddy-upstreams, nginx, haproxy and caddy"};
}

using TemplateData = render::Template::Data;

// A template of keys alone does not read the registry, to which its user may have no right.
TemplateData data_for(const Arguments& arguments, const std::string& text) {
  if (!arguments.has("prefix")) return TemplateData::services;
  for (const char* flag : {"service", "tag", "meta", "zone", "version"}) {
    if (arguments.has(flag)) return TemplateData::both;
  }
  return render::Template::parse(text, TemplateData::keys) ? TemplateData::keys
                                                           : TemplateData::both;
}

// Makes the same checks at the start as after SIGHUP, and does not wait for the store.
Result<render::Template> parse_template(const Arguments& arguments, const std::string& text,
                                        TemplateData data, const render::Values& values,
                                        render::Place& file) {
  const std::string& name = arguments.operands.at(0);
  auto parsed = render::Template::parse(text, data);
  const auto tried = parsed
                         ? parsed->fill({.services = arguments.list("service"), .values = values})
                         : parsed.error();
  const auto old = file.read();
  const auto good =
      tried ? render::check_template(*parsed, old ? *old : std::nullopt) : tried.error();
  if (!good) return Error{Errc::invalid_argument, name + ": " + good.error().message};
  if (arguments.is_set("quiet")) return parsed;
  if (text.empty()) say("the template " + name + " is empty");
  for (const std::string& warning : parsed->warnings(values)) say(name + ": " + warning);
  return parsed;
}

Result<render::Template> reread_template(const Arguments& arguments, TemplateData data,
                                         const render::Values& values, render::Place& file) {
  const std::string& name = arguments.operands.at(0);
  std::error_code absent;
  if (!std::filesystem::is_regular_file(name, absent)) {
    return Error{Errc::io, name + " is no file that can be read again"};
  }
  const Result<std::string> text = read_file(name);
  if (!text) return text.error();
  return parse_template(arguments, *text, data, values, file);
}

// SIGHUP as a request to reload, also under nohup. Must be constructed before Signals, which leaves
// an ignored signal alone; the kernel still queues one that is blocked.
class Hangups {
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

// Without `hangups`, there is only one round, and one more if the reload must be repeated.
int keep_rendering(const Arguments& arguments, render::Renderer& renderer, RenderSource& source,
                   TemplateData data, const render::Values& values, render::Place& file,
                   const std::optional<Hangups>& hangups, const std::stop_token& stop) {
  const bool is_built_in = built_in_for(arguments).has_value();
  while (!stop.stop_requested()) {
    const render::Round round = renderer.round(source.input());
    for (const std::string& line : round.lines) say(line);
    if (stop.stop_requested()) break;
    if (!hangups && !round.repeats_reload) return round.outcome ? 0 : fail(round.outcome.error());
    const Instant deadline = BootClock::now() + round.next_within;
    if (!hangups) {
      source.wait(stop, deadline);
      continue;
    }
    const auto wait = [&](const std::stop_token& wake) { source.wait(wake, deadline); };
    if (!hangups->during(stop, wait)) continue;
    if (is_built_in) continue;
    Result<render::Template> text = reread_template(arguments, data, values, file);
    if (!text) {
      say("the template stays as it was: " + text.error().message);
      continue;
    }
    renderer.set_template(std::move(*text));
    if (!arguments.is_set("quiet")) say("has read the template again");
  }
  return 0;
}

}  // namespace

int run_render(const Invocation& invocation) {
  const Arguments& arguments = invocation.arguments;
  const std::string& name = arguments.operands.at(0);
  if (arguments.is_set("show")) {
    const auto text = text_of_template(arguments);
    return text ? print(text) : fail(text.error());
  }
  if (arguments.operands.size() < 2) {
    return fail({Errc::invalid_argument, "render needs a file to write, after the template"});
  }
  if (std::error_code absent; !built_in_for(arguments) &&
                              std::filesystem::equivalent(name, arguments.operands.at(1), absent)) {
    return fail({Errc::invalid_argument, "FILE would overwrite the template " + name});
  }
  if (arguments.number("min") < 0) {
    return fail({Errc::invalid_argument, "--min must not be below 0"});
  }
  auto text = text_of_template(arguments);
  if (!text) return fail(text.error());
  auto values = arguments.pairs("set");
  if (!values) return fail(values.error());
  const TemplateData data = data_for(arguments, *text);
  auto file = RenderedFile::open(invocation, arguments.operands.at(1));
  if (!file) return fail(file.error());
  auto parsed = parse_template(arguments, *text, data, *values, **file);
  if (!parsed) return fail(parsed.error());
  auto options = client_options(arguments);
  if (!options) return fail(options.error());
  std::optional<Hangups> hangups;
  if (!arguments.is_set("once")) hangups.emplace();
  const Signals signals(/*with_command=*/false);
  StopOnSignal stop(signals);
  (*file)->stop_by(stop.token());
  const int status = [&] {
    auto client = Client::connect(std::move(*options));
    if (!client) return fail(client.error());
    const auto source = open_source(*client, arguments, data, stop.token());
    if (!source) return stop.token().stop_requested() ? 0 : fail(source.error());
    HostLookup hosts(stop.token());
    render::Renderer renderer(
        std::move(*parsed), **file, hosts,
        {arguments.operands.at(1), arguments.number("min"), *values, arguments.is_set("once"),
         arguments.is_set("quiet"), arguments.is_set("allow-missing")});
    return keep_rendering(arguments, renderer, **source, data, *values, **file, hangups,
                          stop.token());
  }();
  if (const auto signal = stop.finish()) die_by(*signal);
  return status;
}

}  // namespace conclave::cli
