// The program `conclaved`: reads the flags, runs one node with its gRPC front and log, and waits
// for signals.

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <memory>
#include <string_view>
#include <utility>

#include <poll.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <unistd.h>

#include "conclave/base/os/host_identity.h"
#include "conclave/base/os/program_start.h"
#include "conclave/base/os/resources.h"
#include "conclave/base/os/signal_mask.h"
#include "conclave/base/os/stop.h"
#include "conclave/base/os/this_machine.h"
#include "conclave/base/text/display.h"
#include "conclave/base/text/input_limits.h"
#include "conclave/client/grpc/process_settings.h"
#include "conclave/conclaved/certificate_monitor.h"
#include "conclave/conclaved/flags.h"
#include "conclave/conclaved/log.h"
#include "conclave/conclaved/revocation_keeper.h"
#include "conclave/conclaved/service_manager.h"
#include "conclave/conclaved/waiting_handler.h"
#include "conclave/front/front.h"
#include "conclave/node/data_directory.h"
#include "conclave/node/node.h"
#include "conclave/proxy/proxy.h"
#include "conclave/tls/self_signed.h"

namespace conclave::server {
namespace {

enum ExitStatus { kStopped = 0, kCannotServe = 1, kWrongFlags = 2 };

constexpr std::chrono::seconds kDrainPatience{5};

int complain(const Error& error, ExitStatus status = kCannotServe) {
  flush_logs();  // so that the reason is the last line
  std::fprintf(stderr, "conclaved: %s\n", abridged_message(error.message).c_str());
  return status;
}

// Passes the failure of the node, which reports at most one, from its thread to the main thread.
class FailureMail {
 public:
  void post(const Error& error) {
    result_ = error;
    posted_.request_stop();
  }
  Result<void> result() const { return posted_.stop_requested() ? result_ : Result<void>(); }
  int event_fd() const { return event_.fd(); }

 private:
  Result<void> result_;
  std::stop_source posted_;
  const StopEvent event_{posted_.get_token()};
};

// Blocks SIGHUP and the signals that end the program, in this thread and all that it starts.
// Returns a file descriptor that reads them.
int take_signals() {
  const sigset_t set = signal_set({SIGTERM, SIGINT, SIGHUP});
  pthread_sigmask(SIG_BLOCK, &set, nullptr);
  struct sigaction ignore {};
  ignore.sa_handler = SIG_IGN;
  sigaction(SIGPIPE, &ignore, nullptr);
  // A write beyond the limit of a file's size then fails with an error, like any other failed
  // write.
  sigaction(SIGXFSZ, &ignore, nullptr);
  return needed_descriptor(signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK));
}

// Each connection needs a file descriptor, and clients have to wait when there is none left.
void raise_open_file_limit() {
  rlimit files{};
  if (getrlimit(RLIMIT_NOFILE, &files) != 0) return;
  files.rlim_cur = files.rlim_max;
  setrlimit(RLIMIT_NOFILE, &files);
}

std::string url_list(const std::vector<Url>& urls) {
  return joined(url_texts(urls), ",");
}

Result<void> make_certificate(const std::string& directory, const std::vector<std::string>& urls,
                              std::chrono::hours validity, tls::Files& files) {
  std::vector<std::string> hosts;
  for (const std::string& text : urls) {
    const Result<Url> url = parse_client_url(text);
    if (url && !url->is_local() && !is_wildcard_host(url->host)) hosts.push_back(url->host);
  }
  const Result<tls::SelfSigned> made = tls::self_signed_in(directory, hosts, validity);
  if (!made) return made.error();
  files.certificate = made->certificate;
  files.private_key = made->private_key;
  return {};
}

// Makes the self-signed certificates that --auto-tls and --peer-auto-tls ask for, in the data
// directory, and sets their paths in `config`. Errors: Errc::io.
Result<void> make_own_certificates(Config& config) {
  const std::string directory = config.node.data_dir + "/tls";
  if (config.auto_tls) {
    const Result<void> made = make_certificate(directory + "/clients", config.node.client_urls,
                                               config.certificate_validity, config.front.tls);
    if (!made) return made;
  }
  if (!config.peer_auto_tls) return {};
  // Each member signs its own certificate. The others cannot check that, so they accept any
  // certificate.
  config.node.peer_tls.trusts_any = true;
  return make_certificate(directory + "/members", config.node.peer_urls,
                          config.certificate_validity, config.node.peer_tls);
}

// A proxy passes on the status of a member, so its `fingerprint` must be empty.
front::Hooks hooks_of(const CertificateMonitor& certificates, const RevocationKeeper& revocations,
                      const std::string& fingerprint, Log& log) {
  return {.metrics = [&certificates] { return certificates.metrics(); },
          .on_shortage = [&log](const std::string& text) { log.warn(text); },
          .describe =
              [&certificates, &revocations, fingerprint](etcdserverpb::StatusResponse& status) {
                for (const std::string& text : certificates.warnings()) status.add_warnings(text);
                if (!fingerprint.empty()) {
                  status.set_host_name(own_host_name());
                  status.set_fingerprint(fingerprint);
                }
                revocations.describe(certificates.own_certificates(), status);
              }};
}

RoleHooks role_hooks_of(const CertificateMonitor& certificates, RevocationKeeper& revocations) {
  return {.on_roles = [&revocations](const auto& roles) { revocations.learn(roles); },
          .check_change =
              [&certificates, &revocations](const api::AnyCall& call) {
                return revocations.check_change(call, certificates.own_certificates(),
                                                std::time(nullptr));
              }};
}

// The number of members according to the flags.
std::size_t members_of(const Config& config) {
  return std::max<std::size_t>(config.node.initial_cluster.size(), 1);
}

std::string peer_urls_of(const Config& config) {
  if (config.node.listens_only_for_others && members_of(config) == 1) return "none";
  return joined(config.node.listen_peer_urls, ",");
}

// Waits once, for a signal or for `failure_fd`, which may be -1. Returns the name of a signal that
// ends the program. Looks after the certificates at SIGHUP and at the timeout.
std::optional<std::string> next_signal(int signal_fd, int failure_fd, int timeout_ms,
                                       CertificateMonitor& certificates) {
  pollfd fds[] = {{signal_fd, POLLIN, 0}, {failure_fd, POLLIN, 0}};
  if (poll(fds, 2, timeout_ms) <= 0) {
    certificates.check(std::time(nullptr));
    return std::nullopt;
  }
  if (fds[1].revents != 0) return std::nullopt;
  signalfd_siginfo info{};
  if (read(signal_fd, &info, sizeof(info)) != sizeof(info)) return std::nullopt;
  if (info.ssi_signo != SIGHUP) return info.ssi_signo == SIGTERM ? "SIGTERM" : "SIGINT";
  certificates.report(std::time(nullptr));
  return std::nullopt;
}

// From now on, a second signal ends the process at once.
void begin_stopping(const std::string& signal, Log& log) {
  log.info("stopping", {{"signal", signal}});
  flush_logs();
  const sigset_t set = signal_set({SIGTERM, SIGINT});
  pthread_sigmask(SIG_UNBLOCK, &set, nullptr);
}

// Waits for a signal to end, or a failure of the node. Returns the name of the signal, or nothing
// if the node failed.
std::optional<std::string> wait_for_the_end(Node& node, int signal_fd, FailureMail& failure,
                                            const Config& config, const front::Front& front,
                                            Log& log, const ServiceManager& manager,
                                            CertificateMonitor& certificates,
                                            RevocationKeeper& revocations) {
  using Clock = std::chrono::steady_clock;
  bool ready = false;
  auto check_due = Clock::now() + std::chrono::seconds(1);
  auto warning_due = Clock::now() + std::chrono::seconds(5);
  while (true) {
    if (!ready && node.is_ready()) {
      ready = true;
      manager.tell("READY=1\nSTATUS=serving clients on " + url_list(front.urls()));
      log.info("ready to serve client requests", {{"name", config.node.name},
                                                  {"client_url", url_list(front.urls())},
                                                  {"peer_url", peer_urls_of(config)},
                                                  {"data_dir", config.node.data_dir},
                                                  {"version", CONCLAVE_VERSION}});
    }
    if (!ready && Clock::now() >= warning_due) {
      warning_due = Clock::time_point::max();
      const bool is_learner = node.is_learner() && node.has_leader();
      log.warn(is_learner
                   ? "not ready yet: this learner is not promoted"
                   : "not ready yet: there is no leader; a majority of the members has to run",
               {{"name", config.node.name}, {"members", std::to_string(members_of(config))}});
      manager.tell(is_learner ? "STATUS=waiting to be promoted"
                              : "STATUS=there is no leader; waiting for a majority of the members");
    }
    // A member without a quorum can store no revocation, but must enforce those of its file.
    if (ready || Clock::now() >= check_due) {
      check_due = Clock::now() + std::chrono::seconds(1);
      revocations.check(ready ? &node : nullptr, certificates.own_certificates());
    }
    constexpr int kReadyPoll_ms = 10;
    const int timeout_ms = ready ? CertificateMonitor::kCheckInterval_ms : kReadyPoll_ms;
    auto signal = next_signal(signal_fd, failure.event_fd(), timeout_ms, certificates);
    if (signal || !failure.result()) return signal;
  }
}

// Serves from the store of another cluster: there is no node, and no data.
int serve_as_proxy(const Config& config, int signal_fd, Log& log, CertificateMonitor& certificates,
                   RevocationKeeper& revocations) {
  const ServiceManager manager(std::getenv("NOTIFY_SOCKET"));
  Result<std::unique_ptr<proxy::Proxy>> proxy = proxy::Proxy::start(*config.proxy);
  if (!proxy) return complain(proxy.error());
  Result<std::unique_ptr<front::Front>> front = front::Front::listen(config.front, **proxy);
  if (!front) return complain(front.error());
  for (const std::string& notice : config.notices) log.warn(notice);
  const std::string store = joined(config.proxy->endpoints, ",");
  const std::string urls = url_list((*front)->urls());
  manager.tell("READY=1\nSTATUS=serving clients on " + urls + " from " + store);
  log.info("ready to serve client requests as a proxy",
           {{"client_url", urls}, {"store", store}, {"version", CONCLAVE_VERSION}});
  std::optional<std::string> signal;
  while (!signal) {
    signal = next_signal(signal_fd, -1, CertificateMonitor::kCheckInterval_ms, certificates);
    revocations.check(nullptr, certificates.own_certificates());
  }
  manager.tell("STOPPING=1");
  begin_stopping(*signal, log);
  (*front)->shutdown(kDrainPatience);
  (*proxy)->stop();
  log.info("stopped");
  return kStopped;
}

// Looks after signals, probes and the log while Node::start() waits for other members.
class StartWait {
 public:
  StartWait(int signal_fd, Log& log, const ServiceManager& manager,
            CertificateMonitor& certificates)
      : signal_fd_(signal_fd), log_(log), manager_(manager), certificates_(certificates) {}

  // See NodeOptions::keeps_waiting. The first reason opens the front.
  bool keeps_waiting(const std::string& reason, front::Front& front) {
    if (!reason.empty() && reason != reason_) {
      handler_.set_reason(reason);
      if (std::exchange(reason_, reason).empty()) serving_ = front.serve(handler_);
      log_.warn("waiting to start: " + reason);
      manager_.tell("STATUS=waiting to start: " + reason);
    }
    pollfd signals{signal_fd_, POLLIN, 0};
    if (poll(&signals, 1, 0) > 0) signal_ = next_signal(signal_fd_, -1, 0, certificates_);
    return serving_ && !signal_;
  }
  // Puts the node behind the front, whether or not there was a wait.
  Result<void> serve(Node& node, front::Front& front) {
    if (reason_.empty()) return front.serve(node, &node);
    front.drive(node);
    handler_.hand_over(node);
    return {};
  }
  // Returns the exit status after Node::start() has failed with this error.
  int give_up(const Error& error) {
    if (!signal_) return complain(serving_ ? error : serving_.error());
    manager_.tell("STOPPING=1");
    begin_stopping(*signal_, log_);
    log_.info("stopped");
    return kStopped;
  }

 private:
  const int signal_fd_;
  Log& log_;
  const ServiceManager& manager_;
  CertificateMonitor& certificates_;
  WaitingHandler handler_;
  std::string reason_;
  Result<void> serving_;
  std::optional<std::string> signal_;
};

void advertise(const std::vector<Url>& listen_urls, NodeOptions& options) {
  options.client_urls.clear();
  for (const Url& url : listen_urls) {
    const std::string text = advertised_url(url).text();
    options.client_urls.push_back(text);
    if (is_wildcard_host(url.host)) options.wildcard_client_urls.push_back(text);
  }
}

int serve(Config config, int signal_fd) {
  if (const Result<void> made = make_own_certificates(config); !made) {
    return complain(made.error());
  }
  // gRPC, which connects members, reads this setting only from the environment.
  if (!config.front.tls.cipher_list.empty()) {
    setenv("GRPC_SSL_CIPHER_SUITES", config.front.tls.cipher_list.c_str(), 1);
  }
  Result<std::unique_ptr<Log>> opened = Log::open(config.log);
  if (!opened) return complain(opened.error());
  Log& log = **opened;
  take_grpc_log(&log);
  RevocationKeeper revocations(config, log);
  if (Result<void> read = revocations.load(); !read) return complain(read.error());
  CertificateMonitor certificates(config, log);
  certificates.check(std::time(nullptr));
  config.front.hooks =
      hooks_of(certificates, revocations, config.proxy ? "" : own_fingerprint(), log);
  if (config.proxy) return serve_as_proxy(config, signal_fd, log, certificates, revocations);
  const ServiceManager manager(std::getenv("NOTIFY_SOCKET"));

  FailureMail failure;
  NodeOptions options = config.node;
  options.notice = [&log](const std::string& text) { log.warn(text); };
  options.role_hooks = role_hooks_of(certificates, revocations);
  options.news = [&log](const std::string& text) { log.info(text); };
  // The node is declared first, so that it is destroyed after the front, whose thread drives it.
  std::unique_ptr<Node> node;
  StartWait wait(signal_fd, log, manager, certificates);
  Result<std::unique_ptr<front::Front>> front = front::Front::open(config.front);
  if (!front) return complain(front.error());
  if (config.advertises_listen_urls) advertise((*front)->urls(), options);
  options.keeps_waiting = [&](const std::string& why) { return wait.keeps_waiting(why, **front); };
  Result<std::unique_ptr<Node>> started =
      Node::start(std::move(options), [&failure](const Error& error) { failure.post(error); });
  if (!started) return wait.give_up(started.error());
  node = *std::move(started);
  if (Result<void> serving = wait.serve(*node, **front); !serving) {
    node->stop();
    return complain(serving.error());
  }

  // Logged only now, so that a start that fails prints only the reason.
  for (const std::string& notice : config.notices) log.warn(notice);
  const auto signal = wait_for_the_end(*node, signal_fd, failure, config, **front, log, manager,
                                       certificates, revocations);
  manager.tell("STOPPING=1");
  if (signal) {
    begin_stopping(*signal, log);
    // Start the leadership transfer while the front can still respond to pending proposals.
    (*front)->shutdown(kDrainPatience, [&node] { node->begin_stop(); });
  } else {
    log.error("the node failed", {{"error", failure.result().error().message}});
    (*front)->shutdown(std::chrono::seconds(0));
  }
  node->stop();
  if (const Result<void> result = failure.result(); !result) {
    if (signal) log.error("the node failed while stopping", {{"error", result.error().message}});
    return kCannotServe;
  }
  log.info("stopped");
  return kStopped;
}

}  // namespace
}  // namespace conclave::server

// The dynamic linker runs this before the constructors of any library.
[[gnu::section(".preinit_array"),
  gnu::used]] static void (*const before_libraries)() = conclave::occupy_standard_descriptors;

int main(int argc, char** argv, char** envp) {
  using namespace conclave::server;  // NOLINT: the program's own names
  conclave::serve_as_first_process();
  conclave::exit_on_shortage("conclaved");
  flush_logs_at_crash();
  const int signal_fd = take_signals();
  // Debian's gRPC searches for deadlocks in every lock, which costs a tenth of a call.
  conclave::client::turn_off_deadlock_search();
  conclave::client::keep_openssl_at_exit();
  umask(077);
  raise_open_file_limit();
  Environment environment;
  for (char** entry = envp; *entry != nullptr; ++entry) {
    const std::string_view text(*entry);
    const std::size_t equals = text.find('=');
    if (equals == std::string_view::npos) continue;
    environment.emplace(text.substr(0, equals), text.substr(equals + 1));
  }
  auto line = parse_command_line({argv + 1, argv + argc}, environment);
  if (!line) return complain(line.error(), kWrongFlags);
  if (!line->config) {
    std::fputs(line->text.c_str(), stdout);
    return kStopped;
  }
  const AsDataOwner as_owner(line->config->node.data_dir, line->config->node.force_new_cluster);
  return serve(*std::move(line->config), signal_fd);
}
