#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "conclave/api/rpc.pb.h"
#include "conclave/front/grpc/grpc_call.h"
#include "conclave/front/memory/call_room.h"

namespace conclave::front {

// KV.RangeStream: sends a range in parts, which the client merges. Each part is read when the
// previous one is sent, and all at the revision of the first. So no member ever has the whole range
// in memory. Only the last part contains the number of keys, so only reading that one may count the
// rest of the range. If the revision is compacted meanwhile, the client starts again.
class RangeStreamCall final : public GrpcCall {
 public:
  RangeStreamCall(std::shared_ptr<Calls> calls, const Fields& head)
      : GrpcCall(std::move(calls), head, Kind::answered_once),
        credentials_(this->calls().credentials_of(head)) {}

  void give_up(api::Refusal reason) override { end(status_of(reason)); }

 private:
  void on_message(std::string_view message) override;
  void on_last_message() override;
  void on_drained() override;
  void on_over() override;

  void read_part();
  void take_part(std::optional<api::Refusal> refusal);
  void adapt(std::uint64_t part_bytes);

  const std::unique_ptr<const api::Credentials> credentials_;
  // Of the part that is being read; the handler uses them until it answers.
  etcdserverpb::RangeRequest request_;
  etcdserverpb::RangeResponse response_;
  CallRoom room_{client().share, response_};
  bool is_reading_ = false;
  bool is_last_ = false;
  bool is_whole_ = false;  // read in one part: only a count, or not in the order of the keys

  std::optional<etcdserverpb::ResponseHeader> header_;  // of the first part
  std::int64_t sent_ = 0;                               // keys
  std::int64_t limit_ = 0;                              // of all parts; 0: none
  std::int64_t part_keys_ = 8;                          // few at first: they may be large
};

}  // namespace conclave::front
