#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "conclave/client/core/core.h"
#include "conclave/store/timer.h"

namespace conclave::client {

// Warns a long-running client before its settings go out of date: when its certificate is about to
// expire, or when the members behind its endpoints are removed one by one.
//
// The check runs at growing intervals, and soon after the client has switched endpoints. If the
// members or the certificate have changed, it connects to each endpoint to learn which member is
// there now, since a host name may have moved. These connections also show a renewed certificate to
// the members, which then stop warning about the old certificate.
//
// Threads: the executor's tasks. Lifetime: the core and the factory must outlive it.
class SettingsCheck {
 public:
  static constexpr Duration kTick = std::chrono::seconds(5);
  static constexpr Duration kLongestPause = std::chrono::minutes(5);

  struct CertificateState {
    std::int64_t version = 0;  // differs after a renewal
    std::string warning{};
  };

  SettingsCheck(StoreCore& core, ChannelFactory& factory,
                std::function<CertificateState()> certificate,
                std::function<void(const std::string&)> warn);

 private:
  struct Visit {
    std::unique_ptr<Channel> channel{};
    std::unique_ptr<Stream> stream{};
    std::uint64_t member_id = 0;  // of the latest answer; 0: none, or its removal has been reported
  };

  void tick();
  void check_certificate();
  void list_members();
  void visit_endpoints();
  void end_visits();

  StoreCore& core_;
  ChannelFactory& factory_;
  std::function<CertificateState()> read_certificate_;
  std::function<void(const std::string&)> warn_;
  std::vector<std::string> given_;
  std::vector<Visit> visits_;  // by given endpoint
  std::set<std::uint64_t> members_;
  CertificateState certificate_;
  Instant warned_at_{};
  Instant began_;
  Instant due_{};
  Endpoints::Index endpoint_ = 0;  // the endpoint in use at the last tick
  Timer tick_timer_;
  Timer visit_timer_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace conclave::client
