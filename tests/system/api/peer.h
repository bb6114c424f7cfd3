#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include <grpcpp/grpcpp.h>

#include "conclave/api/rpc.grpc.pb.h"

#include "tests/support/fresh_directory.h"
#include "tests/support/process.h"

namespace conclave::test {

// conclaved, the current stable etcd, and the etcd of Debian 12.
enum class ServerKind : std::uint8_t { conclaved, etcd_3_7, etcd_3_4 };

std::string_view name_of(ServerKind kind);

// The path of the server's program; empty if it does not exist.
std::string program_of(ServerKind kind);

// A server process on free ports, with its data in an in-memory file system if there is one. With
// CONCLAVE_TEST_PROXY in the environment it is asked through a proxy before it. It ends with the
// object. The constructor waits until it serves. All kinds run with settings by which
// they grant leases from 1 s on, so that their answers about short leases can be compared.
class ServerProcess {
 public:
  // `flags` are added to the common flags of all servers.
  explicit ServerProcess(ServerKind kind, std::vector<std::string> flags = {});
  // Joins the cluster of `founder`, to which it was added with the name "joiner" and this peer URL.
  // It counts as serving as soon as it answers the requests that a learner answers.
  ServerProcess(const ServerProcess& founder, const std::string& peer_url);

  ServerKind kind() const { return kind_; }
  // Stops the process without ending it, so that its connections stay open.
  void pause() const { process_->pause(); }
  std::shared_ptr<grpc::Channel> channel() const { return channel_; }
  std::uint16_t port() const { return port_; }
  std::string output() const { return process_->output(); }

 private:
  void start(const std::vector<std::string>& flags);
  std::vector<std::string> command() const;
  // Returns the port for clients.
  std::uint16_t start_proxy();

  ServerKind kind_;
  bool joins_ = false;
  std::uint16_t port_ = free_port();
  std::string peer_url_ = "http://127.0.0.1:" + std::to_string(free_port());
  std::string members_ = "default=" + peer_url_;
  FreshDirectory dir_ = FreshDirectory::in_memory();
  std::unique_ptr<Process> process_;
  std::unique_ptr<Process> proxy_;
  std::shared_ptr<grpc::Channel> channel_;
};

// Makes unary calls, and keep-alive like a unary call. A call times out after half a minute.
// Thread-safe.
class Calls {
 public:
  explicit Calls(const std::shared_ptr<grpc::Channel>& channel);

  grpc::Status call(const etcdserverpb::RangeRequest& request,
                    etcdserverpb::RangeResponse& response);
  grpc::Status call(const etcdserverpb::PutRequest& request, etcdserverpb::PutResponse& response);
  grpc::Status call(const etcdserverpb::DeleteRangeRequest& request,
                    etcdserverpb::DeleteRangeResponse& response);
  grpc::Status call(const etcdserverpb::TxnRequest& request, etcdserverpb::TxnResponse& response);
  grpc::Status call(const etcdserverpb::CompactionRequest& request,
                    etcdserverpb::CompactionResponse& response);
  grpc::Status call(const etcdserverpb::LeaseGrantRequest& request,
                    etcdserverpb::LeaseGrantResponse& response);
  grpc::Status call(const etcdserverpb::LeaseRevokeRequest& request,
                    etcdserverpb::LeaseRevokeResponse& response);
  grpc::Status call(const etcdserverpb::LeaseKeepAliveRequest& request,
                    etcdserverpb::LeaseKeepAliveResponse& response);
  grpc::Status call(const etcdserverpb::LeaseTimeToLiveRequest& request,
                    etcdserverpb::LeaseTimeToLiveResponse& response);
  grpc::Status call(const etcdserverpb::LeaseLeasesRequest& request,
                    etcdserverpb::LeaseLeasesResponse& response);
  grpc::Status call(const etcdserverpb::HashKVRequest& request,
                    etcdserverpb::HashKVResponse& response);
  grpc::Status call(const etcdserverpb::StatusRequest& request,
                    etcdserverpb::StatusResponse& response);
  grpc::Status call(const etcdserverpb::AlarmRequest& request,
                    etcdserverpb::AlarmResponse& response);
  grpc::Status call(const etcdserverpb::MemberListRequest& request,
                    etcdserverpb::MemberListResponse& response);

  // Removes all alarms, keys and leases; returns the revision after that.
  std::int64_t wipe();

 private:
  std::unique_ptr<etcdserverpb::KV::Stub> kv_;
  std::unique_ptr<etcdserverpb::Lease::Stub> lease_;
  std::unique_ptr<etcdserverpb::Maintenance::Stub> maintenance_;
  std::unique_ptr<etcdserverpb::Cluster::Stub> cluster_;
};

// Sends one message of arbitrary bytes to any method, and returns the final status. `reply` gets
// the response of a unary call; `token` is that of a user, if there is one.
grpc::Status call_raw(const std::shared_ptr<grpc::Channel>& channel, const std::string& method,
                      const std::string& bytes, std::string* reply = nullptr,
                      const std::string& token = "");
// The same for a stream. Returns its status once the server ends it, or CANCELLED if the server
// does not end it in time.
grpc::Status stream_raw(const std::shared_ptr<grpc::Channel>& channel, const std::string& method,
                        const std::string& bytes, const std::string& token = "");

// One Watch call. A thread reads the responses, which wait for next(). The call ends with the
// object.
class WatchCall {
 public:
  explicit WatchCall(const std::shared_ptr<grpc::Channel>& channel, const std::string& token = "");
  ~WatchCall();
  WatchCall(const WatchCall&) = delete;
  WatchCall& operator=(const WatchCall&) = delete;

  void send(const etcdserverpb::WatchRequest& request);
  // Cancels the call, as a client does, and returns its final status.
  grpc::Status cancel();
  // The next response; nothing if none came in time or the stream has ended.
  std::optional<etcdserverpb::WatchResponse> next(
      std::chrono::milliseconds limit = std::chrono::seconds(20));

 private:
  void read();

  const std::unique_ptr<grpc::ClientContext> context_;
  std::unique_ptr<etcdserverpb::Watch::Stub> stub_;
  std::unique_ptr<grpc::ClientReaderWriter<etcdserverpb::WatchRequest, etcdserverpb::WatchResponse>>
      stream_;
  std::mutex mutex_;
  std::condition_variable came_;
  std::deque<etcdserverpb::WatchResponse> waiting_;
  bool ended_ = false;
  grpc::Status status_;
  std::thread reader_;
};

}  // namespace conclave::test
