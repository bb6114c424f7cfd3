#include <algorithm>
#include <chrono>
#include <filesystem>
#include <set>
#include <string>
#include <utility>

#include "conclave/base/file.h"
#include "conclave/cli/exit_status.h"
#include "conclave/cli/signals.h"
#include "conclave/cli/verbs/render_source.h"
#include "conclave/render/render_text.h"
#include "conclave/cli/verbs/rendered_file.h"
#include "conclave/cli/verbs/verb_table.h"

namespace conclave::cli {
namespace {

using namespace std::chrono_literals;

// Pause before another attempt after an error: --check or --exec may succeed later without any
// change in the store.
constexpr auto kRetry = 10s;

Result<std::string> template_of(const std::string& name) {
  if (const auto known = built_in_template(name)) return std::string(*known);
  if (auto text = read_file(name)) return text;
  return Error{Errc::invalid_argument, "cannot read the template " + name +
                                           "; those that come with it are nginx, haproxy "
                                           "and caddy"};
}

// Each service of --service must have at least `min` instances that get requests. Without
// --service, all services together must have them.
Result<void> check_enough(const RenderInput& input, std::int64_t min) {
  std::int64_t all = 0;
  for (const auto& [name, service] : input.view->services()) {
    all += std::ssize(service->available());
  }
  const auto too_few = [min](const std::string& of, std::int64_t count) {
    return Error{Errc::refused, "only " + std::to_string(count) + " instances" + of +
                                    " get requests, and --min is " + std::to_string(min)};
  };
  if (input.services.empty() && all < min) return too_few("", all);
  for (const std::string& name : input.services) {
    const std::int64_t count = std::ssize(input.view->service(name)->available());
    if (count < min) return too_few(" of " + name, count);
  }
  return {};
}

class Rendering {
 public:
  Rendering(const Arguments& arguments, std::string text, std::map<std::string, std::string> values,
            RenderedFile& file)
      : arguments_(arguments),
        text_(std::move(text)),
        values_(std::move(values)),
        file_(file),
        last_instances_(arguments.number("min")) {}

  int follow(RenderSource& source, const std::stop_token& stop) {
    const bool once = arguments_.is_set("once");
    const std::string& path = arguments_.operands.at(1);
    std::set<std::string> told;
    while (!stop.stop_requested()) {
      std::set<std::string> news;
      const auto done = carry_out(source.input(), news, stop);
      if (stop.stop_requested()) break;
      if (once) {
        for (const std::string& note : news) say(note);
        if (!done) return fail(done.error());
        return done->exec_error ? fail(*done->exec_error) : 0;
      }
      if (!done) news.insert(path + " stays as it is: " + done.error().message);
      const bool is_loaded = done && !done->exec_error;
      if (done && !is_loaded) news.insert(path + " is new, but " + done->exec_error->message);
      for (const std::string& note : news) {
        if (!told.contains(note)) say(note);
      }
      const bool was_stuck = std::exchange(is_stuck_, !is_loaded);
      if (is_loaded && (done->is_new || was_stuck) && !arguments_.is_set("quiet")) {
        say(path + (done->is_new ? " is new" : " is up to date again"));
      }
      told = std::move(news);
      source.wait(stop, BootClock::now() + (told.empty() ? Duration(1h) : Duration(kRetry)));
    }
    return 0;
  }

 private:
  // Adds messages for the operator to `news`, besides the error that it may return.
  Result<RenderedFile::Replacement> carry_out(RenderInput input, std::set<std::string>& news,
                                              const std::stop_token& stop) {
    std::shared_ptr<const DirectoryView> found;
    if (input.view) {
      // Some gateways refuse a whole configuration because of one host name without an address.
      const auto missing = hosts_.without_address(named_hosts(input), stop);
      AdjustedView resolved = without_hosts(input.view, missing);
      AdjustedView kept = last_instances_.add_to(resolved.view);
      news.insert(resolved.notes.begin(), resolved.notes.end());
      news.insert(kept.notes.begin(), kept.notes.end());
      found = std::move(resolved.view);
      input.view = std::move(kept.view);
      const auto enough = check_enough(input, arguments_.number("min"));
      if (!enough) return enough.error();
    }
    input.values = values_;
    const Result<std::string> made = render(text_, input);
    if (!made) return made.error();
    auto done = file_.replace(*made, stop);
    if (done && found) last_instances_.written(*found);
    return done;
  }

  const Arguments& arguments_;
  const std::string text_;  // of the template
  const std::map<std::string, std::string> values_;
  RenderedFile& file_;
  HostLookup hosts_;
  LastInstances last_instances_;
  bool is_stuck_ = false;
};

}  // namespace

int run_render(const Invocation& invocation) {
  const Arguments& arguments = invocation.arguments;
  const std::string& name = arguments.operands.at(0);
  if (arguments.is_set("show")) {
    const auto text = template_of(name);
    return text ? print(text) : fail(text.error());
  }
  if (arguments.operands.size() < 2) {
    return fail({Errc::invalid_argument, "render needs a file to write, after the template"});
  }
  if (std::error_code absent; !built_in_template(name) &&
                              std::filesystem::equivalent(name, arguments.operands.at(1), absent)) {
    return fail({Errc::invalid_argument, "FILE would overwrite the template " + name});
  }
  if (arguments.has("prefix") && arguments.has("service")) {
    return fail({Errc::invalid_argument, "--prefix is for keys, --service for services"});
  }
  if (arguments.number("min") < 0) {
    return fail({Errc::invalid_argument, "--min must not be below 0"});
  }
  auto text = template_of(name);
  if (!text) return fail(text.error());
  auto values = arguments.pairs("set");
  if (!values) return fail(values.error());
  // Reports a syntax error in the template at once, without waiting for the store.
  if (const auto tried = render(*text, {}); !tried) {
    return fail({Errc::invalid_argument, name + ": " + tried.error().message});
  }
  auto file = RenderedFile::prepare(invocation, arguments.operands.at(1));
  if (!file) return fail(file.error());
  auto options = client_options(arguments);
  if (!options) return fail(options.error());
  const Signals signals(/*with_command=*/false);
  StopOnSignal stop(signals);
  const int status = [&] {
    auto client = Client::connect(std::move(*options));
    if (!client) return fail(client.error());
    const auto source = open_source(*client, arguments, stop.token());
    if (!source) return stop.token().stop_requested() ? 0 : fail(source.error());
    Rendering rendering(arguments, std::move(*text), std::move(*values), *file);
    return rendering.follow(**source, stop.token());
  }();
  if (const auto signal = stop.finish()) die_by(*signal);
  return status;
}

}  // namespace conclave::cli
