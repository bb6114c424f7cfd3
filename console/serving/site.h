#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "conclave/base/os/work_thread.h"
#include "conclave/console/serving/access.h"
#include "conclave/console/serving/logins.h"
#include "conclave/console/serving/pages.h"
#include "conclave/http/server.h"
#include "conclave/http/thread_pool.h"

namespace conclave::console {

struct SiteOptions {
  ClientOptions store{};  // its user is ignored: visitors bring their own
  AccessRules access{};
  InformerOptions source{};  // the site sets is_anonymous and on_change for each viewer
  std::string title{};
  std::string color{};
  // Makes a line for the user's shell from the words after `conclave`.
  std::function<std::string(const std::vector<std::string>& words, const std::string& user)>
      command_line{};
  std::function<void(const std::string& line)> log{};  // of each action; on any thread
};

// Answers the console's requests. Paths count from their end, so any prefix may stand before them.
//
//   GET  /, /assets/FILE       the page
//   GET  /api/page?view=…      its data; with &after=TAG once they differ, or 204 after 5 s
//   GET  /api/key?key=…        a key's versions
//   POST /api/command          the command for an action, and a warning
//   POST /api/act, /api/login, /api/logout
//   GET  /metrics, /health
//
// Threads: handle() on the server's thread. Stop the server before destroying the site.
class Site {
 public:
  Site(const http::Server& server, SiteOptions options)
      : server_(server), options_(std::move(options)) {}
  ~Site() { stop_.request_stop(); }

  // Connects the anonymous viewer; call it first. Errors: those of Client::connect().
  Result<void> open();

  void handle(const http::Request& request, const http::Reply& reply);
  // Lets go of idle sessions; to be called now and then on the server's thread.
  void expire_sessions();

 private:
  using ViewerPointer = std::shared_ptr<Viewer>;
  struct Rendered {
    std::string version;
    std::string tag;
    std::shared_ptr<const http::Body> body;
    std::weak_ptr<Viewer> viewer;
  };
  struct Waiter {
    std::string token;
    PageQuery query;
    std::string tag;
    http::Reply reply;
    std::string version{};
  };

  Result<ViewerPointer> connect(const std::string& user, const std::string& password);
  // Null: the visitor has to log in.
  ViewerPointer viewer_of(std::string_view token);
  // Calls `then` on the server's thread. `is_scrape`: a password that is in use is not sent to the
  // store again, so that the metrics are served while it is unreachable.
  void log_in(const std::string& user, const std::string& password, bool is_scrape,
              const http::Reply& reply, std::function<void(const Result<ViewerPointer>&)> then);

  void serve_page(const http::Request& request, const http::Reply& reply);
  bool answer_if_changed(Waiter& waiter);
  void wake_waiters();
  void serve_key(const ViewerPointer& viewer, const http::Request& request,
                 const http::Reply& reply);
  void serve_login(const http::Request& request, const http::Reply& reply);
  void serve_action(const ViewerPointer& viewer, const http::Request& request,
                    const http::Reply& reply, bool only_shows);
  void serve_metrics(const http::Request& request, const http::Reply& reply);
  http::Response health() const;
  http::Response login_request() const;
  // Runs what blocks on another thread, and sends its result.
  void answer_later(const ViewerPointer& viewer, const http::Reply& reply,
                    std::function<http::Response(Viewer&)> work);

  const http::Server& server_;
  const SiteOptions options_;
  std::stop_source stop_;
  std::atomic<bool> is_waking_ = false;
  ViewerPointer anonymous_;  // for all visitors while authentication is off
  Logins logins_;
  std::map<std::uint64_t, Waiter> waiters_;
  std::uint64_t last_waiter_ = 0;
  std::map<std::pair<const Viewer*, PageQuery>, Rendered> rendered_;
  WorkThread cleanup_;  // destroys viewers
  http::ThreadPool login_threads_{2, 32};
  http::ThreadPool work_{8, 256};
};

// Serves the console until a stop is requested. `on_start` gets its address, and returns whether to
// go on. Errors: those of http::Server and Site::open().
Result<void> serve(const http::ServerOptions& listener, SiteOptions options,
                   const std::stop_token& stop, const std::function<bool(const Url&)>& on_start);

}  // namespace conclave::console
