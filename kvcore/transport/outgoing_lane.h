#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "conclave/transport/context.h"
#include "conclave/transport/dial_list.h"
#include "conclave/transport/handshake.h"
#include "conclave/transport/link_writer.h"
#include "conclave/transport/redial.h"

namespace conclave::transport {

class LinkAnswer;

// One lane to one peer: a stream that is dialled again for as long as the lane is open. Used on the
// loop's thread.
class OutgoingLane final : public std::enable_shared_from_this<OutgoingLane> {
 public:
  class Owner {
   public:
    // `address` is where the peer was reached, in gRPC's form.
    virtual void lane_opened(Lane lane, std::shared_ptr<LinkWriter> writer, const Url& url,
                             const std::string& address, const Greeting& greeting) = 0;
    virtual void lane_broken(const LinkWriter& writer) = 0;
    // The peer sent something on the lane that this member dialled; its packets are delivered.
    virtual void lane_answered(const Identity& from, const LinkAnswer& answer) = 0;
    // Several tries failed; see Events::not_reached().
    virtual void lane_not_opened(const std::string& reason) = 0;
    virtual void lane_fell_back(const std::string& reason) = 0;
    virtual void lane_refused(const LinkRefusal& refusal, const std::string& address) = 0;

   protected:
    ~Owner() = default;
  };

  // `hello` must have a lane.
  OutgoingLane(const Context& shared, const Hello& hello, std::shared_ptr<PeerTraffic> traffic,
               std::weak_ptr<Owner> owner);

  // Sets the peer's URLs, at least one, and dials. An established link stays, whatever its address.
  void advertise(const std::vector<Url>& urls);
  // Skips the rest of the backoff and dials now. Call it when the peer appears to be up.
  void dial_now();
  // Gives an established link up, and dials again.
  void hang_up();
  void close();

 private:
  class Call;

  // After this many consecutive timeouts, the lane tries each address once in fail-fast mode,
  // because only a fail-fast call reports why it could not connect.
  static constexpr std::size_t kTimeoutsUntilFailFast = 3;
  // Names often appear a little after their members, so a few seconds pass before a report.
  static constexpr std::size_t kFailedLookupsUntilReport = 30;

  void dial();
  void dial_after(std::chrono::milliseconds pause);

  void call_accepted(Call& call, const Greeting& greeting);
  void call_answered(const Identity& from, LinkAnswer& answer);
  void call_ending(const LinkWriter& writer);  // nothing more may be written
  void call_ended(const grpc::Status& status, const std::string& address);
  void deliver(const Identity& from, std::string packet);  // any thread
  void report_reason(const std::string& reason);

  const Context shared_;
  const Hello hello_;
  const std::shared_ptr<PeerTraffic> traffic_;
  const std::weak_ptr<Owner> owner_;

  DialList addresses_;
  Url url_;  // the URL of channel_, and the credentials and addresses that it uses
  std::shared_ptr<grpc::ChannelCredentials> credentials_;
  std::string target_;
  std::shared_ptr<grpc::Channel> channel_;
  Redial redial_;
  std::shared_ptr<Call> call_;
  std::chrono::steady_clock::time_point accepted_at_;
  bool was_accepted_ = false;  // whether the peer has accepted the current call
  bool has_timed_out_ = false;
  bool has_new_addresses_ = false;  // new addresses have come since the current call began
  bool was_refused_ = false;        // whether the peer refused the last call
  bool closed_ = false;
  std::size_t timed_out_ = 0;        // calls in a row that timed out
  std::size_t fail_fast_tries_ = 0;  // calls since then that did not wait for a connection
  std::size_t failed_lookups_ = 0;
  std::uint64_t dials_ = 0;  // counts dials, so that outdated timers are recognized
};

}  // namespace conclave::transport
