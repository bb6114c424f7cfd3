#include "conclave/transport/channels.h"

#include <algorithm>
#include <cstdint>
#include <ctime>
#include <limits>
#include <map>
#include <utility>

#include <grpc/grpc.h>
#include <openssl/x509.h>

#include "conclave/base/os/dial_target.h"
#include "conclave/tls/client_rules.h"
#include "conclave/tls/common_name.h"

namespace conclave::transport {
namespace {

// How much longer than its largest packet a message may be; see LinkWriter.
constexpr std::uint64_t kMessageOverheadBytes = 2 * 1024 * 1024;
// The flow-control window of each stream. It is fixed, because gRPC would send extra pings to size
// it dynamically.
constexpr int kWindowBytes = 4 * 1024 * 1024;
constexpr int kFrameBytesMax = 256 * 1024;

int clamped(std::uint64_t value) {
  return static_cast<int>(
      std::min<std::uint64_t>(value, static_cast<std::uint64_t>(std::numeric_limits<int>::max())));
}

int millis(std::chrono::milliseconds duration) {
  return static_cast<int>(duration.count());
}

// The settings that both ends of a connection need.
std::vector<std::pair<std::string, int>> common_arguments(const Options& options) {
  return {
      {GRPC_ARG_KEEPALIVE_TIME_MS, millis(options.ping_interval)},
      {GRPC_ARG_KEEPALIVE_TIMEOUT_MS, millis(options.ping_timeout)},
      // A current gRPC waits for the answer to a ping by this setting alone, a minute by default.
      {"grpc.http2.ping_timeout_ms", millis(options.ping_timeout)},
      {GRPC_ARG_KEEPALIVE_PERMIT_WITHOUT_CALLS, 1},
      // Silent links are pinged for as long as they live; gRPC would close them for too many pings.
      {GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0},
      {GRPC_ARG_HTTP2_MAX_PING_STRIKES, 0},
      {GRPC_ARG_HTTP2_MIN_RECV_PING_INTERVAL_WITHOUT_DATA_MS, 0},
      {GRPC_ARG_HTTP2_BDP_PROBE, 0},
      {GRPC_ARG_HTTP2_STREAM_LOOKAHEAD_BYTES, kWindowBytes},
      {GRPC_ARG_HTTP2_MAX_FRAME_SIZE, kFrameBytesMax},
      // Switch off features that nobody uses here and that cost time for every message.
      {GRPC_ARG_ENABLE_CHANNELZ, 0},
      {GRPC_ARG_ENABLE_PER_MESSAGE_COMPRESSION, 0},
      // gRPC would inflate a stranger's megabyte to a gigabyte before any check.
      {GRPC_ARG_ENABLE_PER_MESSAGE_DECOMPRESSION, 0},
      {GRPC_ARG_MAX_RECEIVE_MESSAGE_LENGTH,
       clamped(options.packet_bytes_max + kMessageOverheadBytes)},
      {GRPC_ARG_MAX_SEND_MESSAGE_LENGTH, -1},
  };
}

namespace grpc_tls = grpc::experimental;

// A certificate without alternative names is for the host in its common name.
bool is_for_target(const X509& certificate, const std::string& target) {
  const Result<Url> url = parse_url("https://" + target);
  const std::string& host = url ? url->host : target;
  if (X509_get_ext_by_NID(&certificate, NID_subject_alt_name, -1) >= 0) {
    return tls::is_for_host(certificate, host);
  }
  return tls::fits_dns_name(tls::common_name(certificate), host);
}

// Verifies the certificate of a dialled member. Links carry packets both ways, so the certificate
// must pass the client rules as well as match the host.
class MemberVerifier final : public grpc_tls::ExternalCertificateVerifier {
 public:
  explicit MemberVerifier(Result<tls::ClientRules> rules) : rules_(std::move(rules)) {}

  bool Verify(grpc_tls::TlsCustomVerificationCheckRequest* request,
              std::function<void(grpc::Status)>, grpc::Status* status) override {
    if (const Result<void> valid = check(*request); !valid) {
      *status = {grpc::StatusCode::UNAUTHENTICATED,
                 "certificate verify failed: " + valid.error().message};
    }
    return true;  // decided
  }
  void Cancel(grpc_tls::TlsCustomVerificationCheckRequest*) override {}

 private:
  Result<void> check(const grpc_tls::TlsCustomVerificationCheckRequest& request) const {
    if (!rules_) return rules_.error();
    const auto text = [](grpc::string_ref ref) { return std::string(ref.begin(), ref.end()); };
    const tls::Chain shown =
        tls::certificates_in(text(request.peer_cert()) + text(request.peer_cert_full_chain()));
    const int fault = rules_->judge(shown, tls::Purpose::server, std::time(nullptr)).fault;
    if (fault != X509_V_OK) {
      return Error{Errc::refused, "the member showed " + rules_->explain(shown, fault)};
    }
    const std::string target = text(request.target_name());
    if (is_for_target(*shown.front(), target)) return {};
    return Error{Errc::refused, "the member showed " + tls::describe_certificate(*shown.front()) +
                                    ", which is not valid for the host of its peer URL, " + target};
  }

  const Result<tls::ClientRules> rules_;
};

// A current gRPC deprecates the static provider, but Debian's has no other.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
std::shared_ptr<grpc::ChannelCredentials> credentials_of(const tls::Files& files,
                                                         const tls::Pem& pem) {
  Result<tls::ClientRules> rules = tls::ClientRules::make(files, pem);
  const bool has_rules = !rules || rules->has_any();
  if (!has_rules && !files.trusts_any && pem.trusted_ca.empty()) {  // the system's CAs
    return grpc::SslCredentials({pem.trusted_ca, pem.private_key, pem.certificate});
  }
  grpc_tls::TlsChannelCredentialsOptions options;
  std::vector<grpc_tls::IdentityKeyCertPair> own;
  if (!pem.certificate.empty()) own.push_back({pem.private_key, pem.certificate});
  options.set_certificate_provider(
      std::make_shared<grpc_tls::StaticDataCertificateProvider>(pem.trusted_ca, own));
  if (!own.empty()) options.watch_identity_key_cert_pairs();
  options.set_check_call_host(false);
  options.set_verify_server_certs(false);  // the verifier decides, before anything is sent
  if (has_rules || !files.trusts_any) {
    options.watch_root_certs();
    options.set_certificate_verifier(MemberVerifier::Create<MemberVerifier>(std::move(rules)));
  } else {  // members with self-signed certificates
    options.set_certificate_verifier(std::make_shared<grpc_tls::NoOpCertificateVerifier>());
  }
  return grpc_tls::TlsCredentials(options);
}
#pragma GCC diagnostic pop

}  // namespace

Result<ChannelMaker> ChannelMaker::create(const Options& options) {
  auto certificates = tls::Certificates::read(options.tls.for_dialling());
  if (!certificates) return std::move(certificates).error();

  grpc::ChannelArguments arguments;
  for (const auto& [key, value] : common_arguments(options)) arguments.SetInt(key, value);
  // Each lane has its own connection and its own backoff.
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  // gRPC also uses the minimum reconnect backoff as the timeout of a connection attempt.
  arguments.SetInt(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS, millis(options.dial_timeout));
  arguments.SetInt(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, millis(options.redial_pause_min));
  arguments.SetInt(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, millis(options.redial_pause_max));
  arguments.SetInt(GRPC_ARG_DNS_MIN_TIME_BETWEEN_RESOLUTIONS_MS, 1000);
  // gRPC must not send a packet twice.
  arguments.SetInt(GRPC_ARG_ENABLE_RETRIES, 0);
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  return ChannelMaker(*std::move(certificates), std::move(arguments));
}

std::shared_ptr<grpc::ChannelCredentials> ChannelMaker::credentials() const {
  const std::lock_guard guard(tls_->mutex);
  const auto pem = tls_->certificates->current();
  if (pem != tls_->pem) {
    tls_->pem = pem;
    tls_->credentials = credentials_of(tls_->certificates->files(), *pem);
  }
  return tls_->credentials;
}

Result<std::string> ChannelMaker::target_of(const Url& url) {
  // These belong to the process, because a slow lookup may outlast the links that asked for it.
  static std::mutex mutex;
  static auto* const targets = new std::map<std::string, DialTarget>;
  const std::lock_guard guard(mutex);
  DialTarget& target = targets->try_emplace(url.address(), url.host, url.port).first->second;
  target.refresh(std::chrono::seconds(1));
  const Result<std::string>& known = target.get();
  return known || !target.is_looking_up() ? known : Error{Errc::would_block, known.error().message};
}

std::shared_ptr<grpc::Channel> ChannelMaker::connect(const Url& url) const {
  const Result<std::string> found = target_of(url);
  const std::string target = found ? *found : DialTarget::by_name(url.host, url.port);
  grpc::ChannelArguments arguments = arguments_;
  // Certificates go by the host's name.
  if (!target.starts_with("dns:")) arguments.SetString(GRPC_ARG_DEFAULT_AUTHORITY, url.address());
  return grpc::CreateCustomChannel(
      target, url.is_tls() ? credentials() : grpc::InsecureChannelCredentials(), arguments);
}

void set_server_arguments(const Options& options, grpc::ServerBuilder& builder) {
  for (const auto& [key, value] : common_arguments(options)) builder.AddChannelArgument(key, value);
  // ServerBuilder's own limits override the arguments.
  builder.SetMaxReceiveMessageSize(clamped(options.packet_bytes_max + kMessageOverheadBytes));
  builder.SetMaxSendMessageSize(-1);
}

}  // namespace conclave::transport
