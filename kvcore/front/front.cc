#include "conclave/front/front.h"

#include <algorithm>
#include <deque>
#include <future>
#include <initializer_list>
#include <mutex>
#include <optional>
#include <utility>

#include "conclave/api/limits.h"
#include "conclave/base/os/acceptor.h"
#include "conclave/base/os/this_machine.h"
#include "conclave/base/text/address_spelling.h"
#include "conclave/front/connections/connections.h"
#include "conclave/front/connections/handshakes.h"
#include "conclave/front/http/router.h"

namespace conclave::front {
namespace {

// File descriptors that are kept free for the log and for links to other members. A member without
// them fails, and its clients would then exhaust the next member's.
constexpr int kDescriptorsLeft = 64;
// Only the ports for monitoring may use these descriptors, and exceed max_connections by as many.
// So they still answer when clients have used up everything else.
constexpr int kRoomForMonitoring = 16;

// The time budget per watch response. Sending takes about half; the rest is for other work.
constexpr std::chrono::microseconds kWatchResponseCost{3};

// As in etcd, one port then serves both kinds of clients. Port 0 stands for a new port each time.
bool is_listed_with_and_without_tls(const Url& url, const std::vector<Url>& urls) {
  return url.port != 0 && std::ranges::any_of(urls, [&url](const Url& other) {
           return normalized_address(other.address()) == normalized_address(url.address()) &&
                  other.is_tls() != url.is_tls();
         });
}

}  // namespace

struct Front::Parts {
  explicit Parts(const FrontOptions& given) : options(given), router(given.access) {}

  struct Port {
    PortTraits traits;
    Service service;
    std::optional<Service> plain_service;  // if a port with TLS also serves clients without
    std::unique_ptr<Acceptor> acceptor;
    std::unique_ptr<Handshakes> handshakes;  // null without TLS
  };

  Result<void> bind(const Url& url, Offer offer, bool also_plain);
  Service service_for(const Url& url, const PortTraits& port);
  void add(std::unique_ptr<Socket> socket, const Service& service);
  std::vector<Url> urls(std::initializer_list<Offer> offers) const;

  const FrontOptions options;
  Router router;
  std::shared_ptr<Calls> calls;
  std::deque<Port> ports;  // a deque, since connections refer to the elements
  std::unique_ptr<Connections> connections;
  Loop loop;  // its destruction closes the connections
  std::once_flag shut_down;
};

Result<void> Front::Parts::bind(const Url& url, Offer offer, bool also_plain) {
  Port& port = ports.emplace_back();
  port.traits = {offer, url.is_tls()};
  port.service = service_for(url, port.traits);
  if (url.is_tls()) {
    auto context = tls::ServerContext::make(options.tls);
    if (!context) return std::move(context).error();
    Handshakes::Outcomes outcomes{
        [this, &port](std::unique_ptr<Socket> socket) { add(std::move(socket), port.service); },
        options.tls.on_refused, [this](Cut why) { calls->counts.cut(why); }};
    outcomes.on_too_slow = options.hooks.on_shortage;
    if (also_plain) {
      port.plain_service = service_for(url, {offer, /*has_tls=*/false});
      outcomes.on_plain = [this, &port](std::unique_ptr<Socket> socket) {
        add(std::move(socket), *port.plain_service);
      };
    }
    port.handshakes = std::make_unique<Handshakes>(
        *std::move(context), options.tls_handshake_timeout, std::move(outcomes));
  }
  auto acceptor =
      Acceptor::bind(url, kDescriptorsLeft + (offer == Offer::pages ? 0 : kRoomForMonitoring));
  if (!acceptor) return std::move(acceptor).error();
  port.acceptor = *std::move(acceptor);
  return {};
}

Service Front::Parts::service_for(const Url& url, const PortTraits& port) {
  Service service;
  service.http1.header_bytes_max = options.max_header_bytes;
  service.http2.header_bytes_max = options.max_header_bytes;
  service.http2.streams_max = options.max_concurrent_streams;
  service.head_time_max = options.header_timeout;
  service.resets_per_second = options.max_resets_per_second;
  service.liveness = {options.ping_interval_min, options.ping_interval, options.ping_timeout};
  service.certificates_name_users = options.certificates_name_users;
  service.admits_network = options.trusts_network || url.is_local() ||
                           (port.has_tls && options.tls.require_client_certificate);
  service.extra_connections = port.offer == Offer::pages ? kRoomForMonitoring : 0;
  service.open = [this, port](const Fields& head, const std::string& certificate_name,
                              const std::shared_ptr<Client>& client) {
    if (calls->client != client) calls->client = client;
    calls->certificate_name = certificate_name;
    return router.open(port, calls, head);
  };
  return service;
}

// May be called on any thread.
void Front::Parts::add(std::unique_ptr<Socket> socket, const Service& service) {
  const bool needs_login = !service.admits_network && !is_this_machine(peer_ip_of(socket->fd()));
  loop.mailbox()->post([this, &service, needs_login,
                        shared = std::make_shared<std::unique_ptr<Socket>>(std::move(socket))] {
    connections->add(std::move(*shared), service, needs_login);
  });
}

std::vector<Url> Front::Parts::urls(std::initializer_list<Offer> offers) const {
  std::vector<Url> urls;
  for (const Port& port : ports) {
    if (std::ranges::contains(offers, port.traits.offer)) {
      urls.push_back(port.acceptor->url());
    }
  }
  return urls;
}

Front::Front(std::unique_ptr<Parts> parts) : parts_(std::move(parts)) {}

Front::~Front() {
  shutdown(std::chrono::milliseconds(0));
}

Result<std::unique_ptr<Front>> Front::open(const FrontOptions& options) {
  auto parts = std::make_unique<Parts>(options);
  const Offer first = options.http_urls.empty() ? Offer::everything : Offer::grpc;
  for (const auto& [urls, offer] :
       {std::pair(&options.listen_urls, first), std::pair(&options.http_urls, Offer::web),
        std::pair(&options.metrics_urls, Offer::pages)}) {
    for (const Url& url : *urls) {
      const bool has_both = is_listed_with_and_without_tls(url, *urls);
      if (has_both && !url.is_tls()) continue;
      if (Result<void> bound = parts->bind(url, offer, has_both); !bound) {
        return std::move(bound).error();
      }
    }
  }
  return std::unique_ptr<Front>(new Front(std::move(parts)));
}

Result<void> Front::serve(RequestHandler& handler, Driven* driven) {
  Parts& parts = *parts_;
  const CallLimits limits{
      std::max(parts.options.max_client_memory_bytes, 8 * parts.options.max_request_bytes),
      fields_max_for(parts.options.max_txn_operations),
      parts.options.max_request_bytes + api::kWireOverheadBytes, kWatchResponseCost,
      parts.options.times_calls};
  parts.calls = std::make_shared<Calls>(handler, parts.loop.mailbox(), parts.loop.timers(), limits);
  parts.calls->hooks = parts.options.hooks;
  parts.connections =
      std::make_unique<Connections>(parts.loop, parts.calls, parts.options.max_connections);
  parts.loop.start();
  parts.loop.mailbox()->post([&parts] { parts.connections->start(); });
  if (driven != nullptr) parts.loop.drive(driven);
  for (const Parts::Port& port : parts.ports) {
    if (port.handshakes != nullptr) port.handshakes->start();
    const auto take = [&parts, &port](int, int fd) {
      if (port.handshakes != nullptr) {
        port.handshakes->begin(fd);
      } else {
        parts.add(std::make_unique<Socket>(fd), port.service);
      }
    };
    const Result<void> started = port.acceptor->start(take, parts.options.hooks.on_shortage);
    if (!started) return started;
  }
  return {};
}

void Front::drive(Driven& driven) {
  parts_->loop.drive(&driven);
}

Result<std::unique_ptr<Front>> Front::listen(const FrontOptions& options, RequestHandler& handler,
                                             Driven* driven) {
  auto front = open(options);
  if (!front) return front;
  if (Result<void> serving = (*front)->serve(handler, driven); !serving) return serving.error();
  return front;
}

std::vector<Url> Front::urls() const {
  return parts_->urls({Offer::everything, Offer::grpc});
}

std::vector<Url> Front::http_urls() const {
  return parts_->urls({Offer::web});
}

std::vector<Url> Front::metrics_urls() const {
  return parts_->urls({Offer::pages});
}

void Front::shutdown(std::chrono::milliseconds patience, std::function<void()> on_refusing) {
  std::call_once(parts_->shut_down, [&] {
    Parts& parts = *parts_;
    // Close the ports first, or clients that are asked to leave would reconnect here.
    for (const Parts::Port& port : parts.ports) {
      port.acceptor->stop();
      if (port.handshakes != nullptr) port.handshakes->stop();
    }
    if (parts.connections != nullptr) {
      std::promise<void> closed;
      parts.loop.mailbox()->post([&] {
        parts.connections->close(patience,
                                 {std::move(on_refusing), [&closed] { closed.set_value(); }});
      });
      closed.get_future().wait();
    }
    parts.loop.drive(nullptr);
    parts.loop.shutdown();
  });
}

}  // namespace conclave::front
