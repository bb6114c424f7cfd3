#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/api/errors.h"
#include "conclave/api/rpc.pb.h"
#include "conclave/base/random.h"
#include "conclave/client/core/channel.h"

#include "tests/support/fake_executor.h"

namespace conclave::proxy {

// A cluster that only keeps a history and serves watches of it, on virtual time and one seed. Its
// members lag behind each other, streams are slow and break, and history is compacted.
//
// It answers every unary call as an empty range at the latest revision.
class PretendStore final : public ChannelFactory {
 public:
  using Event = mvccpb::Event;

  PretendStore(test::FakeExecutor& executor, Random& random)
      : executor_(executor), random_(random) {}

  Result<std::unique_ptr<Channel>> open(const std::string& endpoint) override;

  // Each is one revision.
  void put(const std::vector<std::string>& keys);
  void erase(const std::string& key);
  void compact(std::int64_t revision) { compacted_ = std::max(compacted_, revision); }
  // All members have everything.
  void settle() { wake(0); }
  // All connections break.
  void break_streams();
  // Another cluster, with an empty store, takes the place of this one.
  void replace();
  // From now on new watches under this token are refused.
  void refuse(const std::string& token, api::Refusal refusal) {
    refused_token_ = token;
    refusal_ = refusal;
  }

  std::int64_t revision() const { return revision_; }
  std::int64_t compacted() const { return compacted_; }
  const std::map<std::int64_t, std::vector<Event>>& history() const { return history_; }
  std::size_t watches() const;  // that are open
  std::size_t watches_ever() const { return watches_ever_; }

  static bool covers(std::string_view key, std::string_view range_end, std::string_view other);

 private:
  struct Line;  // a watch stream, as the store sees it
  class LineEnd;
  class MemberChannel;

  Duration delay() { return std::chrono::microseconds(random_.below(3000)); }
  std::int64_t applied(std::size_t member) const { return applied_[member]; }
  etcdserverpb::ResponseHeader header(std::int64_t revision) const;
  void take(const std::shared_ptr<Line>& line, const std::string& bytes);
  void create(const std::shared_ptr<Line>& line, const etcdserverpb::WatchCreateRequest& request);
  void go_on_later(const std::shared_ptr<Line>& line);
  void go_on(const std::shared_ptr<Line>& line);
  void send(const std::shared_ptr<Line>& line, etcdserverpb::WatchResponse response);
  void wake(std::int64_t lag_max);

  test::FakeExecutor& executor_;
  Random& random_;
  std::uint64_t cluster_id_ = 7;
  std::int64_t revision_ = 1;
  std::int64_t compacted_ = 0;
  std::array<std::int64_t, 2> applied_{1, 1};  // by member
  std::string refused_token_;
  api::Refusal refusal_{};
  std::map<std::int64_t, std::vector<Event>> history_;
  std::vector<std::weak_ptr<Line>> lines_;
  std::size_t watches_ever_ = 0;
};

}  // namespace conclave::proxy
