#include "conclave/transport/incoming_link.h"

#include <chrono>
#include <string>
#include <utility>

#include <grpc/grpc_security_constants.h>

#include "conclave/base/bytes.h"
#include "conclave/tls/client_rules.h"

namespace conclave::transport {
namespace {

bool has_tls(const grpc::ServerContext& context) {
  const auto facts = context.auth_context();
  if (facts == nullptr) return false;
  const auto types = facts->FindPropertyValues(GRPC_TRANSPORT_SECURITY_TYPE_PROPERTY_NAME);
  return !types.empty() && types.front() != "insecure";
}

Result<void> apply_rules(const grpc::ServerContext& context, const tls::Files& files) {
  const std::string shown = peer_certificate(context.auth_context());
  // The handshake may be older than the revocation.
  if (const auto facts = files.revocations ? tls::facts_in(shown) : std::nullopt) {
    const std::string entry = files.revocations->list()->covering(*facts);
    if (!entry.empty()) return Error{Errc::refused, "a certificate that is revoked by " + entry};
  }
  if (files.revoked.empty() && files.allowed_names.empty() && files.allowed_hosts.empty()) {
    return {};
  }
  const Result<tls::Pem> pem = tls::read_pem(files);
  if (!pem) return pem.error();
  const Result<tls::ClientRules> rules = tls::ClientRules::make(files, *pem);
  if (!rules) return rules.error();
  return rules->check(shown);
}

}  // namespace

Result<void> check_certificate(const grpc::ServerContext& context, Reception& reception) {
  const tls::Files& files = reception.options.tls;
  Result<void> valid = apply_rules(context, files);
  const auto now = std::chrono::steady_clock::now();
  if (!valid && files.on_refused && now >= reception.next_refusal_report) {
    reception.next_refusal_report = now + std::chrono::seconds(10);
    files.on_refused("the certificate of a caller was refused: " + context.peer() + ": " +
                     valid.error().message);
  }
  return valid;
}

Result<void, grpc::Status> check_caller(const grpc::ServerContext& context, Reception& reception,
                                        Hello& hello) {
  const std::optional<Hello> said = read_hello(context.client_metadata());
  LinkCheck welcome;
  if (said) {
    hello = *said;
    welcome = check_hello(hello, reception.options.self);
    if (welcome) welcome = reception.events.check_peer(hello.from, hello.to);
  }
  const Result<void> valid = check_certificate(context, reception);
  // A member that was given up learns so whatever its certificate is, and learns nothing else.
  if (!welcome && welcome.error().witness != 0) return refusal_status(welcome.error());
  if (!valid) {
    return refusal_status({"the certificate that was shown is refused: " + valid.error().message});
  }
  if (!said) {
    return grpc::Status(grpc::StatusCode::INVALID_ARGUMENT, "the caller does not say who it is");
  }
  return welcome.transform_error(refusal_status);
}

void IncomingLink::await(Reception& reception) {
  const auto link = std::make_shared<IncomingLink>(reception);
  reception.service.RequestLink(&link->context_, &link->stream_, reception.loop.queue(),
                                reception.loop.queue(), link->called_.begin(link));
}

IncomingLink::IncomingLink(Reception& reception)
    : reception_(reception), hold_(reception.loop), stream_(&context_) {}

void IncomingLink::on_called(bool ok) {
  if (!ok) return;
  await(reception_);
  caller_ = context_.peer();
  const auto accepted = check_caller(context_, reception_, hello_).and_then([this] {
    LinkCheck welcome = reception_.events.check_level(hello_.from.member, hello_.level);
    if (welcome) welcome = reception_.check_copy(*this);
    return welcome.transform_error(refusal_status);
  });
  if (!accepted) return stream_.Finish(accepted.error(), finished_.begin(shared_from_this()));
  pass_ = admit_peer(context_.auth_context(), reception_.options.tls, [this] { cancel(); });
  writer_.emplace(reception_.options.waiting_bytes_max(hello_.lane.value_or(Lane::control)),
                  [this](LinkWriter::Batch batch) { write(std::move(batch)); });
  write_greeting({reception_.options.self.incarnation, reception_.options.level,
                  offer_direct_connection(), reception_.options.run},
                 context_);
  writer_->open();
  read();
  reception_.link_opened(*this);
}

Ticket IncomingLink::offer_direct_connection() {
  const Options& options = reception_.options;
  if (!hello_.lane || !writer_) return {};
  has_fallen_back_ =
      reception_.direct_failures.are_frequent(caller_, std::chrono::steady_clock::now());
  if (has_fallen_back_) return {};
  direct_ = std::make_shared<DirectSwitch>(
      reception_.loop, reception_.hub,
      DirectSwitch::Link{
          *writer_, options.waiting_bytes_max(*hello_.lane), options.packet_bytes_max,
          [this](std::string packet) { deliver(std::move(packet)); }, [this] { cancel(); },
          [this] {
            if (traffic_ != nullptr && hello_.lane == Lane::bulk) traffic_->has_bulk_bytes = true;
          }});
  return direct_->offer(has_tls(context_));
}

void IncomingLink::deliver(std::string packet) {
  if (pass_ != nullptr && pass_->is_revoked()) return;
  if (traffic_ != nullptr) traffic_->received_bytes += packet.size();
  reception_.events.received(hello_.from, std::move(packet));
}

void IncomingLink::on_written(bool ok) {
  writer_->written(ok);
  if (is_broken_ && !writer_->is_writing()) finish();
}

void IncomingLink::on_read(bool ok) {
  if (ok) {
    if (batch_.asked_at() != 0) writer_->ask(batch_.asked_at());
    for (std::string& packet : *batch_.mutable_packets()) deliver(std::move(packet));
    if (batch_.switched() && direct_ != nullptr) direct_->peer_switched();
    return read();
  }
  is_broken_ = true;
  writer_->close();
  if (direct_ != nullptr && direct_->close()) {
    reception_.direct_failures.add(caller_, std::chrono::steady_clock::now());
  }
  reception_.link_broken(*this);
  if (!writer_->is_writing()) finish();
}

void IncomingLink::write(LinkWriter::Batch waiting) {
  LinkAnswer answer;
  answer.mutable_packets()->Reserve(static_cast<int>(waiting.packets.size()));
  for (std::string& packet : waiting.packets) answer.add_packets(std::move(packet));
  answer.set_offered_snapshot(waiting.offered_snapshot);
  answer.set_asked_at(waiting.asked_at);
  answer.set_switched(waiting.switched);
  stream_.Write(answer, written_.begin(shared_from_this()));
}

void IncomingLink::read() {
  stream_.Read(&batch_, read_.begin(shared_from_this()));
}

void IncomingLink::finish() {
  stream_.Finish(grpc::Status::OK, finished_.begin(shared_from_this()));
}

}  // namespace conclave::transport
