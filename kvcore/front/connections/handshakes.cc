#include "conclave/front/connections/handshakes.h"

#include <cerrno>
#include <utility>

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "conclave/tls/client_check.h"
#include "conclave/tls/tls_socket.h"

namespace conclave::front {
namespace {

constexpr std::chrono::milliseconds kLookPause{500};
// The shortest time between two reports of refused connections. A port scan must not fill the log.
constexpr std::chrono::seconds kRefusalPause{1};

}  // namespace

Handshakes::Handshake::Handshake(Handshakes& all, int fd)
    : all_(all),
      fd_(fd),
      ssl_(all.context_->accept(fd)),
      ends_(all.loop_.timers().now() + all.time_max_) {}

Handshakes::Handshake::~Handshake() {
  if (fd_ >= 0) close(fd_);
}

void Handshakes::Handshake::on_ready(std::uint32_t) {
  if (is_over_) return;
  if (may_be_plain_) {
    constexpr char kHandshakeRecord = 22;  // RFC 8446, section 5.1
    char first = 0;
    const ssize_t size = recv(fd_, &first, 1, MSG_PEEK | MSG_DONTWAIT);
    if (size < 0 && errno == EAGAIN) return;
    may_be_plain_ = false;
    if (size == 1 && first != kHandshakeRecord) {
      end();
      return all_.outcomes_.on_plain(std::make_unique<Socket>(std::exchange(fd_, -1)));
    }
  }
  ERR_clear_error();
  const int result = SSL_do_handshake(ssl_.get());
  if (result == 1) {
    end();
    const int fd = std::exchange(fd_, -1);
    auto client = all_.context_->note_client(*ssl_);
    auto pass = all_.context_->admit_client(*ssl_);
    return all_.outcomes_.on_connected(
        std::make_unique<tls::TlsSocket>(fd, std::move(ssl_), std::move(client), std::move(pass)));
  }
  const int error = SSL_get_error(ssl_.get(), result);
  if (error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE) return;
  all_.refuse(tls::explain_failure(*ssl_));
  end();
}

void Handshakes::Handshake::end_if_overdue() {
  if (is_over_ || all_.loop_.timers().now() < ends_) return;
  all_.outcomes_.on_cut(Cut::slow_handshake);
  all_.cut_log_.write(Cut::slow_handshake, all_.loop_.timers().now(), tls::peer_address_of(fd_),
                      "its TLS handshake took too long");
  end();
}

void Handshakes::Handshake::end() {
  is_over_ = true;
  all_.loop_.forget(fd_, *this);
}

void Handshakes::start() {
  loop_.start();
  loop_.mailbox()->post([this] { look_after(); });
}

void Handshakes::begin(int fd) {
  const bool posted = loop_.mailbox()->post([this, fd] {
    auto handshake = std::make_unique<Handshake>(*this, fd);
    under_way_.push_back(*handshake);
    loop_.watch(fd, std::move(handshake));
  });
  if (!posted) close(fd);
}

void Handshakes::look_after() {
  for (auto next = under_way_.begin(); next != under_way_.end();) (next++)->end_if_overdue();
  loop_.timers().at(loop_.timers().now() + kLookPause, [this] { look_after(); });
}

void Handshakes::refuse(const std::string& why) {
  if (why.empty()) return;  // the client merely closed the connection
  outcomes_.on_cut(Cut::failed_handshake);
  const Time now = loop_.timers().now();
  if (!outcomes_.on_refused || now - refused_at_ < kRefusalPause) return;
  refused_at_ = now;
  outcomes_.on_refused("a client's TLS connection was refused: " + why);
}

}  // namespace conclave::front
