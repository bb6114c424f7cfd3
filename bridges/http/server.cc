#include "conclave/http/server.h"

#include <algorithm>
#include <utility>

#include <sys/resource.h>

#include "conclave/base/os/acceptor.h"
#include "conclave/http/loop.h"

namespace conclave::http {
namespace {

// Left for the connection to the store, and for files.
constexpr int kReservedDescriptors = 64;

// Stays below the number at which the acceptor pauses, so that a new client can still displace a
// silent one.
std::size_t connections_that_fit(std::size_t wanted) {
  rlimit files{};
  if (::getrlimit(RLIMIT_NOFILE, &files) != 0) return wanted;
  const rlim_t others = std::min<rlim_t>(rlim_t{3} * kReservedDescriptors, files.rlim_cur / 2);
  return std::min<rlim_t>(wanted, files.rlim_cur - others);
}

}  // namespace

Exchange::~Exchange() {
  if (!is_answered) answer(text_response(500, "the request was dropped"));
}

void Exchange::answer(Response response) {
  if (is_answered.exchange(true)) return;
  if (const auto alive = loop.lock()) alive->answer(request, std::move(response));
}

void Reply::send(Response response) const {
  exchange_->answer(std::move(response));
}

void Reply::after(Duration time, std::function<void()> expired) const {
  if (const auto loop = exchange_->loop.lock()) {
    loop->after(exchange_->request, time, std::move(expired));
  }
}

void Reply::on_gone(std::function<void()> gone) const {
  if (const auto loop = exchange_->loop.lock()) loop->on_gone(exchange_, std::move(gone));
}

void Reply::on_half_close(std::function<void()> half_closed) const {
  if (const auto loop = exchange_->loop.lock()) {
    loop->on_half_close(exchange_->request, std::move(half_closed));
  }
}

Result<std::unique_ptr<Server>> Server::bind(ServerOptions options) {
  std::unique_ptr<tls::ServerContext> context;
  if (options.tls) {
    auto made = tls::ServerContext::make(*options.tls);
    if (!made) return made.error();
    context = *std::move(made);
  }
  options.url.scheme = context ? "https" : "http";
  auto acceptor = Acceptor::bind(options.url, kReservedDescriptors);
  if (!acceptor) return acceptor.error();
  options.limits.connections_max = connections_that_fit(options.limits.connections_max);
  return std::unique_ptr<Server>(
      new Server(*std::move(acceptor), Loop::make(options.limits, std::move(context))));
}

Server::Server(std::unique_ptr<Acceptor> acceptor, std::shared_ptr<Loop> loop)
    : acceptor_(std::move(acceptor)), loop_(std::move(loop)) {}

Server::~Server() {
  stop();
}

const Url& Server::url() const {
  return acceptor_->url();
}

Result<void> Server::start(Handler handler, Refusal refusal) {
  loop_->start(std::move(handler), refusal);
  return acceptor_->start([this](int /*listener*/, int connection) { loop_->adopt(connection); });
}

void Server::post(std::function<void()> work) const {
  loop_->post(std::move(work));
}

void Server::stop() {
  acceptor_->stop();
  loop_->stop();
}

void Server::add_metrics(MetricsText& text) const {
  loop_->add_metrics(text);
}

}  // namespace conclave::http
