#include "conclave/render/driver/render_job.h"

#include <chrono>
#include <csignal>
#include <filesystem>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string_view>
#include <thread>
#include <utility>

#include <netdb.h>
#include <poll.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "conclave/base/os/file.h"
#include "conclave/base/os/host_lookups.h"
#include "conclave/base/os/stop.h"
#include "conclave/base/os/unique_fd.h"
#include "conclave/render/gateway_templates.h"

namespace conclave::render {
namespace {

constexpr std::chrono::seconds kLookupTimeout(2);
constexpr std::chrono::seconds kAnswerAge(5);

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

// Finds the host names that have no address. A name is looked up again when its last answer is
// older than 5 s.
class HostLookup final : public Resolver {
 public:
  // With the hints that nginx uses, so that both get the same answer.
  explicit HostLookup(std::stop_token stop) : lookups_(0, AI_ADDRCONFIG), stop_(std::move(stop)) {}

  // Returns those of `hosts` that have no address. Blocks until the name servers have answered, for
  // 2 s at most. A host whose lookup gets no answer keeps its last result; before the first one it
  // counts as having no address. But until any lookup has been answered, the name servers count as
  // unreachable, and the result is empty.
  std::set<std::string> without_address(const std::set<std::string>& hosts, bool afresh) override {
    for (const HostLookups::Answer& late : lookups_.take_answers()) remember(late);
    std::erase_if(entries_, [&hosts](const auto& entry) {
      return !entry.second.is_asked && !hosts.contains(entry.first);
    });
    const Instant now = BootClock::now();
    std::set<std::string> awaited;
    for (const std::string& host : hosts) {
      Entry& entry = entries_[host];
      if (entry.is_asked || (now <= entry.expires_at && !afresh)) continue;
      entry.is_asked = true;
      awaited.insert(host);
      lookups_.ask(host, /*is_urgent=*/true);
    }
    while (!awaited.empty()) {
      const auto answers = lookups_.await_answers(now + kLookupTimeout, stop_);
      if (answers.empty()) break;
      for (const HostLookups::Answer& answer : answers) {
        remember(answer);
        awaited.erase(answer.host);
      }
    }
    std::set<std::string> out;
    for (const std::string& host : hosts) {
      if (has_answer_ && !entries_[host].has_address) out.insert(host);
    }
    return out;
  }

 private:
  struct Entry {
    bool has_address = false;
    bool is_asked = false;  // its lookup is queued or runs
    Instant expires_at = Instant::min();
  };

  void remember(const HostLookups::Answer& answer) {
    Entry& entry = entries_[answer.host];
    entry.is_asked = false;
    entry.expires_at = answer.at + kAnswerAge;
    if (!answer.addresses && answer.addresses.error().code != Errc::not_found) return;
    entry.has_address = answer.addresses.has_value();
    has_answer_ = true;
  }

  HostLookups lookups_;
  std::map<std::string, Entry> entries_;
  bool has_answer_ = false;  // to any lookup
  std::stop_token stop_;
};

class RenderJob {
 public:
  RenderJob(JobOptions options, TellOperator tell)
      : options_(std::move(options)), tell_(std::move(tell)) {}

  Result<Template> prepare(std::span<char> command_line) {
    const Result<std::string> text = read_template(options_.template_name, options_.file.path);
    if (!text) return text.error();
    data_ = data_for(options_.source, *text);
    auto file = open_file(options_.file, command_line, stop_file_.get_token());
    if (!file) return file.error();
    file_ = std::move(*file);
    Result<Template> accepted = accept_template(*text);
    if (accepted && !options_.renderer.once) hangups_.emplace();
    return accepted;
  }

  Result<void> run(const Template& first_template, Client& client, const std::stop_token& stop) {
    const bool is_built_in = built_in_for(options_.template_name, options_.file.path).has_value();
    const std::stop_callback stopped(stop, [this] { stop_file_.request_stop(); });
    Source source(client, options_.source, tell_);
    if (Result<void> opened = source.open(data_, stop); !opened) return opened;
    HostLookup hosts(stop);
    Renderer renderer(first_template, *file_, hosts, options_.renderer);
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

 private:
  // Makes the same checks at the start as after SIGHUP.
  Result<Template> accept_template(const std::string& text) const {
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

  Result<Template> reread_template() const {
    const std::string& name = options_.template_name;
    if (std::error_code absent; !std::filesystem::is_regular_file(name, absent)) {
      return Error{Errc::io, name + " is no file that can be read again"};
    }
    const Result<std::string> text = read_file(name);
    if (!text) return text.error();
    return accept_template(*text);
  }

  const JobOptions options_;
  const TellOperator tell_;
  Template::Data data_ = Template::Data::services;
  std::stop_source stop_file_;
  std::unique_ptr<OutputFile> file_;
  std::optional<Hangups> hangups_;  // none with `once`
};

}  // namespace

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

Result<Job> prepare_job(JobOptions options, std::span<char> command_line, TellOperator tell) {
  const auto job = std::make_shared<RenderJob>(std::move(options), std::move(tell));
  const Result<Template> first_template = job->prepare(command_line);
  if (!first_template) return first_template.error();
  return Job(std::bind_front(&RenderJob::run, job, *first_template));
}

}  // namespace conclave::render
