#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include <grpcpp/grpcpp.h>

#include "conclave/transport/direct/direct_switch.h"
#include "conclave/transport/event_loop.h"
#include "conclave/transport/handshake.h"
#include "conclave/transport/link_writer.h"
#include "conclave/transport/peer_certificate.h"
#include "conclave/transport/peer_traffic.h"
#include "conclave/transport/reception.h"

namespace conclave::transport {

// Checks the peer's certificate against the operator's rules, which apply in addition to the CA's
// signature. Reports a refusal to the log, once in ten seconds at most.
Result<void> check_certificate(const grpc::ServerContext& context, Reception& reception);

// Checks whether to accept the caller, and fills `hello`. The error is the status for the caller.
Result<void, grpc::Status> check_caller(const grpc::ServerContext& context, Reception& reception,
                                        Hello& hello);

// A lane that a peer has dialled. gRPC's operations own it. Used on the loop's thread, except for
// write() and deliver().
class IncomingLink final : public std::enable_shared_from_this<IncomingLink> {
 public:
  // Accepts the calls of peers, one after the other.
  static void await(Reception& reception);

  explicit IncomingLink(Reception& reception);

  const Hello& hello() const { return hello_; }
  const std::string& address() const { return caller_; }
  // For sending packets back, if the hello names a lane. Keeps the link alive.
  std::shared_ptr<LinkWriter> writer() { return {shared_from_this(), &*writer_}; }
  const LinkWriter& own_writer() const { return *writer_; }
  // Counts what arrives in `traffic`. Call it before the first packet.
  void count_in(std::shared_ptr<PeerTraffic> traffic) { traffic_ = std::move(traffic); }
  // Whether it got no direct connection because the earlier ones broke.
  bool has_fallen_back() const { return has_fallen_back_; }
  void cancel() { context_.TryCancel(); }

 private:
  void on_called(bool ok);
  void on_read(bool ok);
  void on_written(bool ok);
  void on_finished(bool) {}

  void write(LinkWriter::Batch waiting);  // any thread
  void deliver(std::string packet);       // any thread
  Ticket offer_direct_connection();
  void read();
  void finish();

  Reception& reception_;
  const EventLoop::Hold hold_;
  grpc::ServerContext context_;
  grpc::ServerAsyncReaderWriter<LinkAnswer, PacketBatch> stream_;
  std::unique_ptr<tls::RevocationGate::Pass> pass_;  // uses context_, so it is destroyed first
  Hello hello_;
  std::string caller_;                    // its address and port
  std::optional<LinkWriter> writer_;      // once the link is accepted
  std::shared_ptr<DirectSwitch> direct_;  // if one was offered
  PacketBatch batch_;
  std::shared_ptr<PeerTraffic> traffic_;
  bool has_fallen_back_ = false;
  bool is_broken_ = false;
  Operation<IncomingLink, &IncomingLink::on_called> called_;
  Operation<IncomingLink, &IncomingLink::on_read> read_;
  Operation<IncomingLink, &IncomingLink::on_written> written_;
  Operation<IncomingLink, &IncomingLink::on_finished> finished_;
};

}  // namespace conclave::transport
