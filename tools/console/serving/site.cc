#include "conclave/console/serving/site.h"

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <sstream>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/metrics.h"
#include "conclave/base/os/stop.h"
#include "conclave/base/os/this_machine.h"
#include "conclave/base/os/work_thread.h"
#include "conclave/base/text/base64.h"
#include "conclave/base/text/numbers.h"
#include "conclave/console/acting/carry_out.h"
#include "conclave/console/acting/silencing.h"
#include "conclave/console/reading/silence_rules.h"
#include "conclave/console/reading/store_reading.h"
#include "conclave/console/serving/logins.h"
#include "conclave/console/serving/page_files.h"
#include "conclave/console/serving/page_json.h"
#include "conclave/console/serving/pages.h"
#include "conclave/http/monitoring.h"
#include "conclave/http/thread_pool.h"
#include "conclave/session/wall_clock.h"
#include "conclave/tasks/entries.h"
#include "conclave/tasks/task_queue.h"

namespace conclave::console {
namespace {

// Keep long polls short. Browsers allow six connections per host, so further tabs have to wait.
constexpr std::chrono::seconds kLongPoll(5);
constexpr std::size_t kRenderedMax = 32;
constexpr const char* kRevocationsUnknown =
    "nothing is shown until a member has told the console which certificates are revoked";
constexpr const char* kOnlyThisMachine =
    "this console serves only its own machine, because the cluster has no login. To let other "
    "machines in, run `conclave auth enable`, demand certificates with --trusted-ca-file, or start "
    "the console with --trust-network";
constexpr const char* kPasswordNeedsTls =
    "this console takes a password from another machine only over TLS. Start it with --cert-file "
    "and --key-file, or with --trust-network";

// The token is in a header, because browsers send cookies automatically, and to every port.
std::string_view token_in(const http::Request& request) {
  return request.header("x-conclave-session").value_or("");
}

void send_protected(const http::Reply& reply, http::Response response) {
  // The page computes ages from this time, because the browser's clock may be wrong.
  response.headers.emplace_back("X-Conclave-Time", std::to_string(session::wall_clock_ms()));
  reply.send(with_protections(std::move(response)));
}

http::Response response_of(int status, const Json& json) {
  return http::json_response(status, http::Body::of(json.dump()));
}

http::Response error_response(const Error& error) {
  switch (error.code) {
    case Errc::invalid_argument:
      return http::text_response(400, error.message);
    case Errc::permission_denied:
      return http::text_response(403, error.message);
    case Errc::unavailable:
      return http::text_response(503, "the cluster does not answer: " + error.message);
    case Errc::timed_out:
    case Errc::cancelled:
    case Errc::unknown_outcome:
      return http::text_response(504, error.message);
    default:
      return http::text_response(409, error.message);
  }
}

http::Response busy_response() {
  return http::text_response(503, "the console is busy; nothing was done");
}

http::Response file_response(std::string_view name) {
  constexpr std::pair<std::string_view, const char*> kTypes[] = {
      {".html", "text/html; charset=utf-8"},
      {".css", "text/css; charset=utf-8"},
      {".js", "text/javascript; charset=utf-8"},
      {".svg", "image/svg+xml"}};
  for (const PageFile& file : page_files()) {
    for (const auto& [ending, type] : kTypes) {
      if (file.name != name || !name.ends_with(ending)) continue;
      return {200, {{"Content-Type", type}}, http::Body::of(std::string(file.bytes))};
    }
  }
  return http::text_response(404, "there is no such file");
}

// The texts of a flat JSON object; anything else counts as absent.
std::map<std::string, std::string> fields_in(const std::string& body) {
  std::map<std::string, std::string> fields;
  // Avoid ordered_json. It copies values recursively, so deep nesting could overflow the stack.
  const auto json = nlohmann::json::parse(body, nullptr, /*allow_exceptions=*/false);
  if (!json.is_object()) return fields;
  for (const auto& item : json.items()) {
    if (!item.value().is_string()) continue;
    fields[item.key()] = bytes_of_page_text(item.value().get_ref<const std::string&>());
  }
  return fields;
}

Result<Action> action_in(const std::string& body) {
  auto fields = fields_in(body);
  const std::optional<Action::Kind> kind = action_kind(fields["kind"]);
  if (!kind) return Error{Errc::invalid_argument, "there is no such action"};
  Action action{*kind,         fields["name"],  fields["target"],
                fields["key"], fields["value"], fields["reason"]};
  std::istringstream seen(fields["seen"]);
  for (std::int64_t revision = 0; seen >> revision;) action.seen.push_back(revision);
  if (const auto guard = guard_of(action); !guard) return guard.error();
  return action;
}

// Checks that authentication is still off for an anonymous visitor. The console's certificate would
// otherwise keep working until the informer notices the change.
Result<void> check_still_open(Viewer& viewer, const std::stop_token& stop) {
  if (!viewer.user().empty()) return {};
  Result<void> open = check_open_to_all(viewer.client, stop);
  if (open || open.error().code == Errc::permission_denied) return open;
  return Error{Errc::unavailable, open.error().message, open.error().reason};
}

Error not_shown() {
  return {Errc::permission_denied,
          "this console does not show that key; see --prefixes and --show-keys"};
}

// Checks that the visitor may see `key`. The console's own certificate may allow more than that.
Result<void> check_browsable(Viewer& viewer, const std::string& key, const std::stop_token& stop) {
  if (Result<void> open = check_still_open(viewer, stop); !open) return open;
  viewer.informer.wait_for_first_read(stop);
  return viewer.informer.with_model([&key](const Model& model) -> Result<void> {
    if (!model.is_loaded) return Error{Errc::unavailable, "it has not been read yet"};
    return covers(model.permissions.browsable, KeyRange::of_request(key, "")) ? Result<void>()
                                                                              : not_shown();
  });
}

// Serves a task's full error. The pages omit it, because they poll all queues every few seconds.
http::Response task_error_response(Viewer& viewer, const std::string& name, const std::string& id,
                                   std::uint16_t limit, const std::stop_token& stop) {
  const tasks::Keys keys(name);
  for (const std::string& key : {keys.task(id), keys.output(id)}) {
    if (auto may = check_browsable(viewer, key, stop); !may) return error_response(may.error());
  }
  const auto task = id.empty() ? TaskDetails() : TaskQueue(viewer.client, name).details(id);
  // The list must still be shown after the chosen task has been retried and has finished.
  if (!task && (limit == 0 || task.error().code != Errc::not_found))
    return error_response(task.error());
  const auto queue = limit > 0 ? read_task_queue(viewer.client, name, limit) : TaskQueueRecord();
  if (!queue) return error_response(queue.error());
  return response_of(200, {{"reason", task ? page_text(task->info.reason) : ""},
                           {"output", task ? page_text(task->output) : ""},
                           {"queue", limit > 0 ? task_queue_json(*queue, limit) : Json()}});
}

// Requires that the visitor can see the problem or its item, which enforces --prefixes.
Result<void> change_silence(Viewer& viewer, const Action& action) {
  const ProblemId id = ProblemId::of_key(action.key).value();
  const auto shown =
      viewer.informer.with_model([&](const Model& model) -> Result<std::vector<Finding>> {
        if (const auto& error = model.error())
          return Error{Errc::unavailable, error->message, error->reason};
        std::vector<Finding> found;
        // In the list of silences, `seen` is the silence's revision, as its problem may be gone.
        const Silences& silences = model.cache.state().silences;
        if (action.kind == Action::Kind::unsilence && silences.contains(id) &&
            model.shows_item(id) && action.seen == std::vector{silences.at(id).revision})
          return found;
        for (const Finding& one : model.cache.findings()) {
          if (can_be_silenced(one) && one.id() == id) found.push_back(one);
        }
        if (found.empty() || seen_of_problem(found.front()) != action.seen)
          return changed_meanwhile();
        return found;
      });
  if (!shown) return shown.error();
  if (action.kind == Action::Kind::unsilence) return expire_silence(viewer.client, id);
  const std::string author = viewer.user().empty() ? "a visitor of the console" : viewer.user();
  const Result<Silence> added = add_silence(viewer.client, *shown, id, {author, action.reason},
                                            silence_duration(action.value).value());
  return added ? Result<void>() : added.error();
}

Result<void> act_as(Viewer& viewer, const Scope& scope, const Action& action, std::string& warning,
                    const std::stop_token& stop) {
  if (Result<void> open = check_still_open(viewer, stop); !open) return open;
  viewer.informer.wait_for_first_read(stop);
  if (action.is_about_silence()) return change_silence(viewer, action);
  for (const std::string& prefix : prefixes_of(action)) {
    if (!covers(scope.ranges(), KeyRange::of_prefix(prefix))) return not_shown();
  }
  const auto target =
      action.is_about_host() ? find_target(viewer.client, action.name) : HostTarget();
  if (!target) return target.error();
  const auto host_guard =
      viewer.informer.with_model([&](const Model& model) -> Result<std::vector<Compare>> {
        if (const auto& error = model.error())
          return Error{Errc::unavailable, error->message, error->reason};
        const KeyCache& keys = model.cache.keys();
        // Any key with a lease would pass for a lock's, so only cached keys are accepted.
        if (!action.key.empty() && !keys.values.contains(action.key)) return changed_meanwhile();
        if (!action.is_about_host()) return std::vector<Compare>();
        const auto instances = instances_on(model.cache.state(), *target);
        if (seen_of_host(keys, instances) != action.seen) return changed_meanwhile();
        return guard_of_host(keys, instances);
      });
  if (!host_guard) return host_guard.error();
  return action.is_about_host() ? carry_out_on_host(viewer.client, action, *target, *host_guard)
                                : carry_out(viewer.client, action, warning, stop);
}

// There can be any number of locks, so these metrics have no series for each.
void add_lock_metrics(MetricsText& text, const Model& model) {
  const Items& locks = model.cache.state()[Section::locks];
  const bool is_known = model.is_loaded && !model.error();
  std::int64_t waiters = 0;
  std::int64_t oldest_ms = INT64_MAX;  // becomes 0 if any holder's start time is unknown
  std::int64_t oldest_contended_ms = INT64_MAX;
  for (const auto& [name, item] : locks) {
    const auto& lock = item.as<LockRecord>();
    const std::int64_t waiting = std::ssize(lock.queue.contenders) - std::ssize(lock.held_since_ms);
    waiters += waiting;
    for (const auto& [fence, since_ms] : lock.held_since_ms) {
      oldest_ms = std::min(oldest_ms, since_ms);
      if (waiting > 0) oldest_contended_ms = std::min(oldest_contended_ms, since_ms);
    }
  }
  text.begin("conclave_lock_waiters", "gauge", "Processes that wait for a lock.");
  if (is_known && (!locks.empty() || model.cache.why_incomplete(Section::locks).empty()))
    text.add({}, static_cast<double>(waiters));
  const auto add_age = [&](const char* name, const char* help, std::int64_t since_ms) {
    text.begin(name, "gauge", help);
    if (!is_known || since_ms == 0 || since_ms == INT64_MAX) return;
    text.add({}, std::max(0.0, static_cast<double>(session::wall_clock_ms() - since_ms) / 1'000));
  };
  add_age("conclave_lock_oldest_hold_seconds", "The age of the oldest hold of a lock.", oldest_ms);
  add_age("conclave_lock_oldest_contended_hold_seconds",
          "The age of the oldest hold of a lock that has a waiter.", oldest_contended_ms);
}

void add_recipe_metrics(MetricsText& text, const Model& model) {
  const bool is_current = model.is_loaded && !model.error();
  text.gauge("conclave_console_reaches_store", "0 while the metrics of the recipes are missing.",
             is_current ? 1 : 0);
  const bool reads_all = model.permissions.reads == model.permissions.scope;
  text.begin("conclave_console_reads_all_keys", "gauge",
             "0 if this user may not read all keys, so that problems can go unnoticed.");
  if (is_current) text.add({}, reads_all ? 1 : 0);
  // A store that has not answered yet is a problem, too.
  const std::int64_t problems =
      std::max<std::int64_t>(model.cache.problems(), model.is_loaded ? 0 : 1);
  text.begin("conclave_problems", "gauge", "Problems that `conclave status` would list.");
  // Omit a count of 0 if this user cannot see everything, because it would falsely mean healthy.
  if (problems > 0 || (reads_all && !model.cache.state().cluster.is_partly_unknown())) {
    text.add({}, static_cast<double>(problems));
  }
  text.begin(
      "conclave_silenced", "gauge",
      "For each silence that mutes alerts: how much it covers now; 0: the problem is absent.");
  for (const auto& [id, count] :
       muting_silences(model.cache.state().silences, model.cache.findings())) {
    text.add({{"section", name_of(id.section)},
              {"name", page_text(id.name)},
              {"kind", page_text(id.kind)}},
             static_cast<double>(count));
  }
  add_lock_metrics(text, model);
  for (const auto& [section, recipe] : kRecipes) {
    for (std::size_t index = 0; index < recipe.gauges.size(); ++index) {
      text.begin(recipe.gauges[index].name, "gauge", recipe.gauges[index].help);
      if (!is_current) continue;
      for (const auto& [name, item] : model.cache.state()[section]) {
        // Two names that are no UTF-8 must not become the same label.
        const std::string label = page_text(name);
        text.add({{"name", label}}, static_cast<double>(item.gauges.at(index)));
      }
    }
  }
}

// Serves the console's requests. Paths are matched by suffix, so a proxy may add any prefix.
//
//   GET  /, /assets/FILE       the page
//   GET  /api/page?view=…      its data; with &after=TAG once they differ, or 204 after 5 s
//   GET  /api/key?key=…        a key's versions
//   GET  /api/task?name=…&id=… a task's last failure; with &limit=N, also N of the queue's tasks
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
  Result<void> open() {
    Result<ViewerPointer> anonymous = connect("", "");
    if (!anonymous) return anonymous.error();
    anonymous_ = *std::move(anonymous);
    outage_.cache.set_error({Errc::unavailable, kRevocationsUnknown}, session::wall_clock_ms());
    outage_.cache.refresh(session::wall_clock_ms());
    return {};
  }

  // Starts serving visitors. Call this on the server's thread, or before it starts, so that
  // requests that were read before the revocations were known have all been handled.
  void admit_visitors() { admits_visitors_ = true; }

  void handle(const http::Request& request, const http::Reply& reply) {
    const std::string_view path = request.path;
    const std::string_view file = path.substr(path.rfind('/') + 1);
    const std::string_view folder = path.substr(0, path.size() - file.size());
    const auto is = [&](std::string_view method, std::string_view ending) {
      return request.method == method && path.ends_with(ending);
    };
    if (is("GET", "/health")) return send_protected(reply, health());
    if (auto refusal = cross_site_refusal(options_.access, request)) {
      return send_protected(reply, *std::move(refusal));
    }
    const bool is_stranger = !options_.access.admits_network && !is_this_machine(request.peer_ip);
    if (is_stranger && !is("GET", "/metrics")) {
      if (lacks_login()) return send_protected(reply, http::text_response(403, kOnlyThisMachine));
      // The page is refused too, so that nobody types a password into it.
      if (!options_.access.has_tls) {
        return send_protected(reply, http::text_response(403, kPasswordNeedsTls));
      }
    }
    if (is("GET", "/")) return send_protected(reply, file_response("index.html"));
    if (is("GET", "") && folder.ends_with("/assets/"))
      return send_protected(reply, file_response(file));
    if (!admits_visitors_) return serve_outage(request, reply);
    if (is("GET", "/metrics")) return serve_metrics(request, reply);
    if (is("GET", "/api/page")) return serve_page(request, reply, is_stranger);
    if (is("POST", "/api/login")) return serve_login(request, reply);
    if (is("POST", "/api/logout")) {
      logins_.close_session(token_in(request));
      expire_sessions();
      wake_waiters();
      return send_protected(reply, response_of(200, Json::object()));
    }
    if (!is("GET", "/api/key") && !is("GET", "/api/task") && !is("POST", "/api/command") &&
        !is("POST", "/api/act")) {
      return send_protected(reply, http::text_response(404, "the console's address ends in /"));
    }
    const ViewerPointer viewer = viewer_of(token_in(request), is_stranger);
    if (!viewer) return send_protected(reply, login_request());
    if (request.method == "GET") return serve_details(viewer, request, reply);
    serve_action(viewer, request, reply, /*only_shows=*/file == "command");
  }

  // Drops idle sessions. Call this regularly on the server's thread.
  void expire_sessions() {
    for (ViewerPointer& viewer : logins_.take_ended(BootClock::now())) {
      std::erase_if(rendered_,
                    [&viewer](const auto& page) { return page.first.first == viewer.get(); });
      cleanup_.run_soon([ended = std::move(viewer)]() mutable { ended.reset(); });
    }
  }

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
    bool is_stranger;
    PageQuery query;
    std::string tag;
    http::Reply reply;
    std::string version{};
  };

  Result<ViewerPointer> connect(const std::string& user, const std::string& password) {
    ClientOptions store = options_.store;
    store.user = user;
    store.password = password;
    // A visitor must never be let in by the operator's password.
    store.fallback_password.clear();
    store.password_file.clear();
    store.on_login_refused = nullptr;
    store.on_request_failed = nullptr;
    Result<Client> client = Client::connect(std::move(store));
    if (!client) return client.error();
    InformerOptions source = options_.source;
    source.is_anonymous = user.empty();
    source.on_change = [this] {
      if (!is_waking_.exchange(true)) server_.post([this] { wake_waiters(); });
    };
    return std::make_shared<Viewer>(*std::move(client), std::move(source));
  }

  // Whether authentication is known to be off: only then does the anonymous viewer read anything.
  bool lacks_login() const {
    return anonymous_->informer.with_model([](const Model& model) { return model.is_loaded; });
  }

  // Returns null if the visitor must log in. `is_stranger` means that anonymous access is barred.
  ViewerPointer viewer_of(std::string_view token, bool is_stranger) {
    if (ViewerPointer viewer = logins_.by_token(token, BootClock::now())) return viewer;
    return is_stranger || anonymous_->needs_login() ? nullptr : anonymous_;
  }

  // Calls `then` on the server's thread. `is_scrape`: a password that is in use is not sent to the
  // store again, so that the metrics are served while it is unreachable.
  void log_in(const std::string& user, const std::string& password, bool is_scrape,
              const http::Reply& reply, std::function<void(const Result<ViewerPointer>&)> then) {
    // Without a name, the client would be the user of the console's certificate.
    if (user.empty()) return then(Error{Errc::permission_denied, "the user's name is empty"});
    const ViewerPointer known = logins_.by_password(user, password);
    // Queue a cached password too. An immediate response would let an attacker test guesses by
    // timing, without paying for the store's slow check.
    const bool is_taken = login_threads_.run([this, user, password, is_scrape, known,
                                              then = std::move(then)] {
      const Result<void> good = known && is_scrape ? Result<void>()
                                                   : check_password(anonymous_->client, user,
                                                                    password, stop_.get_token());
      Result<ViewerPointer> viewer = !good ? good.error() : known ? known : connect(user, password);
      if (viewer) (*viewer)->informer.wait_for_first_read(stop_.get_token());
      server_.post([this, then, is_scrape, viewer = std::move(viewer)] {
        then(viewer ? logins_.add(*viewer, is_scrape, BootClock::now()) : viewer);
        expire_sessions();
      });
    });
    if (!is_taken) send_protected(reply, busy_response());
  }

  void serve_outage(const http::Request& request, const http::Reply& reply) {
    if (request.path.ends_with("/metrics")) {
      const auto add = [this](MetricsText& text) { add_recipe_metrics(text, outage_); };
      return send_protected(reply, http::metrics_page(server_, {.metrics = add}));
    }
    const std::optional<PageQuery> query = PageQuery::of(request);
    if (!query || !request.path.ends_with("/api/page")) {
      return send_protected(reply, error_response(outage_.error().value()));
    }
    if (request.parameter("after") == "outage") {
      return reply.after(std::chrono::seconds(1), [reply] { send_protected(reply, {204}); });
    }
    const Frame frame{options_.title, options_.color, "", "", options_.store.key_namespace};
    auto response = http::json_response(200, http::Body::of(page_json(outage_, *query, frame)));
    response.headers.emplace_back("X-Conclave-Tag", "outage");
    send_protected(reply, std::move(response));
  }

  void serve_page(const http::Request& request, const http::Reply& reply, bool is_stranger) {
    std::optional<PageQuery> query = PageQuery::of(request);
    if (!query) return send_protected(reply, http::text_response(404, "there is no such page"));
    Waiter waiter{std::string(token_in(request)), is_stranger, *std::move(query),
                  std::string(request.parameter("after").value_or("")), reply};
    if (answer_if_changed(waiter)) return;
    const std::uint64_t number = ++last_waiter_;
    reply.on_gone([this, number] { waiters_.erase(number); });
    reply.after(kLongPoll, [this, number] {
      if (const auto due = waiters_.extract(number)) send_protected(due.mapped().reply, {204});
    });
    waiters_.emplace(number, std::move(waiter));
  }

  bool answer_if_changed(Waiter& waiter) {
    const ViewerPointer viewer = viewer_of(waiter.token, waiter.is_stranger);
    if (!viewer) {
      if (waiter.tag == "login") return false;
      send_protected(waiter.reply, login_request());
      return true;
    }
    const bool lists_keys = waiter.query.section == Section::keys;
    if (lists_keys) viewer->informer.want_names();
    return viewer->informer.with_model([&](const Model& model) {
      const bool awaits_names =
          !model.error() && !model.names.is_loaded() && model.names.error.empty();
      if (lists_keys && awaits_names) return false;
      std::string version = page_version(model, waiter.query);
      if (version == waiter.version) return false;
      if (rendered_.size() >= kRenderedMax) rendered_.clear();
      Rendered& page = rendered_[{viewer.get(), waiter.query}];
      // Also check the weak pointer, because a new Viewer may reuse a destroyed Viewer's address.
      if (page.version != version || page.viewer.expired()) {
        const Frame frame{options_.title, options_.color, viewer->user(),
                          action_refusal(options_.access, viewer != anonymous_),
                          options_.store.key_namespace};
        std::string json = page_json(model, waiter.query, frame);
        std::string tag = hex(std::hash<std::string>()(json));
        page = {version, std::move(tag), http::Body::of(std::move(json)), viewer};
      }
      waiter.version = std::move(version);
      if (page.tag == waiter.tag) return false;
      http::Response response = http::json_response(200, page.body);
      response.headers.emplace_back("X-Conclave-Tag", page.tag);
      send_protected(waiter.reply, std::move(response));
      return true;
    });
  }

  void wake_waiters() {
    is_waking_ = false;
    for (auto each = waiters_.begin(); each != waiters_.end();) {
      each = answer_if_changed(each->second) ? waiters_.erase(each) : std::next(each);
    }
  }

  // Serves what the pages leave out: a key's versions, or a queue's tasks.
  void serve_details(const ViewerPointer& viewer, const http::Request& request,
                     const http::Reply& reply) {
    answer_later(viewer, reply, [request, stop = stop_.get_token()](Viewer& as) {
      const auto text = [&request](const char* name) {
        return bytes_of_page_text(request.parameter(name).value_or(""));
      };
      const auto limit = leading_integer<std::uint16_t>(text("limit"));
      if (request.path.ends_with("/task"))
        return task_error_response(as, text("name"), text("id"), limit, stop);
      if (auto may = check_browsable(as, text("key"), stop); !may)
        return error_response(may.error());
      const auto revision = leading_integer<std::int64_t>(text("revision"));
      Result<std::string> json = key_versions(as.client, text("key"), revision, stop);
      if (!json) return error_response(json.error());
      return http::json_response(200, http::Body::of(*std::move(json)));
    });
  }

  void serve_login(const http::Request& request, const http::Reply& reply) {
    auto fields = fields_in(request.body);
    log_in(fields["user"], fields["password"], /*is_scrape=*/false, reply,
           [this, reply](const Result<ViewerPointer>& viewer) {
             if (!viewer) return send_protected(reply, error_response(viewer.error()));
             const Result<std::string> token = logins_.open_session(*viewer, BootClock::now());
             send_protected(reply, token ? response_of(200, {{"token", *token}})
                                         : error_response(token.error()));
           });
  }

  void serve_action(const ViewerPointer& viewer, const http::Request& request,
                    const http::Reply& reply, bool only_shows) {
    const Result<Action> action = action_in(request.body);
    if (!action) return send_protected(reply, error_response(action.error()));
    const std::string command = options_.command_line(command_of(*action), viewer->user());
    if (only_shows) {
      const std::string warning = viewer->informer.with_model([&action](const Model& model) {
        return warning_for(model.cache.state(), model.cache.keys(), *action);
      });
      return send_protected(reply, response_of(200, {{"command", page_text(command)},
                                                     {"warning", page_text(warning)}}));
    }
    const std::string refusal = action_refusal(options_.access, viewer != anonymous_);
    if (!refusal.empty()) return send_protected(reply, http::text_response(403, refusal));
    answer_later(viewer, reply, [this, action = *action, command](Viewer& as) {
      std::string warning;
      const auto done = act_as(as, options_.source.scope, action, warning, stop_.get_token());
      options_.log(command + (done ? ": done" : ": " + done.error().message));
      return done ? response_of(200, {{"warning", page_text(warning)}})
                  : error_response(done.error());
    });
  }

  void serve_metrics(const http::Request& request, const http::Reply& reply) {
    const auto serve = [this, reply](const Result<ViewerPointer>& viewer) {
      if (!viewer && viewer.error().code != Errc::permission_denied) {
        return send_protected(reply, error_response(viewer.error()));
      }
      if (!viewer) {
        http::Response refusal = http::text_response(401, "log in as a user of the store");
        refusal.headers.emplace_back("WWW-Authenticate", "Basic realm=\"conclave\"");
        return send_protected(reply, std::move(refusal));
      }
      const auto add = [&viewer](MetricsText& text) {
        (*viewer)->informer.with_model(
            [&text](const Model& model) { add_recipe_metrics(text, model); });
      };
      send_protected(reply, http::metrics_page(server_, {.metrics = add}));
    };
    if (!anonymous_->needs_login()) return serve(anonymous_);
    constexpr std::string_view kBasic = "Basic ";
    const std::string_view given = request.header("authorization").value_or("");
    const std::string login =
        given.starts_with(kBasic) ? from_base64(given.substr(kBasic.size())).value_or("") : "";
    const std::string user = login.substr(0, login.find(':'));
    const std::string password = login.substr(std::min(user.size() + 1, login.size()));
    log_in(user, password, /*is_scrape=*/true, reply, serve);
  }

  http::Response health() const {
    // Report healthy even during an outage, because the console still serves its last known state.
    const std::string reason = anonymous_->informer.with_model([](const Model& model) {
      return model.error() && !model.needs_login ? "the cluster does not answer" : "";
    });
    return response_of(200, {{"health", "true"}, {"reason", reason}});
  }

  http::Response login_request() const {
    return response_of(401, {{"title", label_text(options_.title)}, {"color", options_.color}});
  }

  // Runs the blocking `work` on another thread, and sends its response.
  void answer_later(const ViewerPointer& viewer, const http::Reply& reply,
                    std::function<http::Response(Viewer&)> work) {
    const bool is_taken = work_.run(
        [viewer, reply, work = std::move(work)] { send_protected(reply, work(*viewer)); });
    if (!is_taken) send_protected(reply, busy_response());
  }

  const http::Server& server_;
  const SiteOptions options_;
  std::stop_source stop_;
  std::atomic<bool> is_waking_ = false;
  ViewerPointer anonymous_;  // for all visitors while authentication is off
  bool admits_visitors_ = false;
  Model outage_{Names()};  // what visitors see until they are admitted
  Logins logins_;
  std::map<std::uint64_t, Waiter> waiters_;
  std::uint64_t last_waiter_ = 0;
  std::map<std::pair<const Viewer*, PageQuery>, Rendered> rendered_;
  WorkThread cleanup_;  // destroys viewers
  http::ThreadPool login_threads_{2, 32};
  http::ThreadPool work_{8, 256};
};

}  // namespace

Result<void> serve(const http::ServerOptions& listener, SiteOptions options,
                   const std::stop_token& stop, const std::function<bool(const Url&)>& on_start) {
  const auto bound = http::Server::bind(listener);
  if (!bound) return bound.error();
  http::Server& server = **bound;
  const std::function<bool()> knows_revocations = options.knows_revocations;
  Site site(server, std::move(options));
  if (knows_revocations()) site.admit_visitors();
  if (Result<void> opened = site.open(); !opened) return opened;
  Result<void> started = server.start(std::bind_front(&Site::handle, &site));
  if (started && on_start(server.url())) {
    while (!knows_revocations() && !stop.stop_requested())
      sleep_for(std::chrono::milliseconds(100), stop);
    if (knows_revocations()) server.post([&site] { site.admit_visitors(); });
    while (sleep_for(std::chrono::seconds(10), stop))
      server.post([&site] { site.expire_sessions(); });
  }
  server.stop();
  return started;
}

}  // namespace conclave::console
