#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/text/base64.h"
#include "conclave/cli/format/endpoint_rows.h"
#include "conclave/cli/format/json_text.h"
#include "conclave/cli/format/printer.h"
#include "conclave/cli/format/text.h"

namespace conclave::cli {
namespace {

using namespace etcdserverpb;  // NOLINT: a file of printers of this package's messages

Json with_lease(Json object, const std::string& name, std::int64_t lease) {
  return std::move(object).add(name, lease).add(name + "_hex", lease_text(lease));
}

class JsonPrinter final : public Printer {
 public:
  Result<std::string> get(const RangeResponse& reply) const override { return line(reply); }
  Result<std::string> put(const PutResponse& reply) const override { return line(reply); }
  Result<std::string> del(const DeleteRangeResponse& reply) const override { return line(reply); }
  Result<std::string> txn(const TxnResponse& reply) const override { return line(reply); }
  Result<std::string> alarms(const AlarmResponse& reply) const override { return line(reply); }
  Result<std::string> members(const MemberListResponse& reply) const override {
    return line(reply);
  }
  Result<std::string> member_added(const std::string&,
                                   const MemberAddResponse& reply) const override {
    return line(reply);
  }
  Result<std::string> member_changed(const MemberChange& change) const override {
    return line(change.reply);
  }
  Result<std::string> leader_moved(const LeaderMove& move) const override {
    return line(move.reply);
  }
  Result<std::string> snapshot_saved(const SavedSnapshot& saved) const override {
    Json out = Json::object().add("file", saved.path).add("endpoint", saved.endpoint);
    return out.add("size", saved.size).add("sha256", saved.sha256).line();
  }
  Result<std::string> revoke(std::int64_t, const LeaseRevokeResponse& reply) const override {
    return line(reply);
  }
  Result<std::string> account(const std::string&,
                              const google::protobuf::Message& reply) const override {
    return line(reply);
  }

  Result<std::string> watch(const WatchResponse& reply) const override {
    Json out = Json::object().add("Header", to_json(reply.header()));
    out.add("Events", Json::array(reply.events(), to_json));
    out.add("CompactRevision", reply.compact_revision());
    return out.add("Canceled", reply.canceled()).add("Created", reply.created()).line();
  }

  // In the replies about leases, the header's fields stand in the same object as the others.
  Result<std::string> grant(const LeaseGrantResponse& reply) const override {
    Json out = with_lease(to_json(reply.header()), "ID", reply.id());
    return out.add("TTL", reply.ttl()).add("Error", reply.error()).line();
  }
  Result<std::string> time_to_live(const LeaseTimeToLiveResponse& reply, bool) const override {
    Json out = with_lease(to_json(reply.header()), "id", reply.id());
    out.add("ttl", reply.ttl()).add("granted-ttl", reply.grantedttl());
    const auto encoded = [](const std::string& key) { return base64(key); };
    return out.add("keys", reply.keys().empty() ? Json() : Json::array(reply.keys(), encoded))
        .line();
  }
  Result<std::string> leases(const LeaseLeasesResponse& reply) const override {
    const auto lease = [](const auto& one) { return with_lease(Json::object(), "id", one.id()); };
    return to_json(reply.header()).add("leases", Json::array(reply.leases(), lease)).line();
  }
  Result<std::string> keep_alive(const LeaseKeepAliveResponse& reply) const override {
    return with_lease(to_json(reply.header()), "ID", reply.id()).add("TTL", reply.ttl()).line();
  }

  Result<std::string> endpoint_status(const std::vector<EndpointStatus>& all) const override {
    const auto status = [&all](const EndpointStatus& one) {
      Json out = Json::object().add("Endpoint", one.endpoint).add("Status", to_json(one.status));
      out.add("Member", hex(one.status.header().member_id()));
      out.add("Server", server_text(one.status));
      const auto [own, cluster] = levels_at(one.status, all);
      if (own != kUnknownLevel) out.add("Level", own);
      if (cluster != kUnknownLevel) out.add("ClusterLevel", cluster);
      return out;
    };
    return Json::array(all, status).line();
  }
  Result<std::string> endpoint_health(const std::vector<EndpointHealth>& all) const override {
    const auto health = [](const EndpointHealth& one) {
      Json out = Json::object().add("endpoint", one.endpoint).add("health", one.healthy);
      out.add("took", go_duration(one.took));
      if (!one.error.empty()) out.add("error", one.error);
      return out;
    };
    return Json::array(all, health).line();
  }
  Result<std::string> endpoint_hash(const std::vector<EndpointHash>& all) const override {
    const auto hash = [](const EndpointHash& one) {
      return Json::object().add("Endpoint", one.endpoint).add("HashKV", to_json(one.hash));
    };
    return Json::array(all, hash).line();
  }

 private:
  static std::string line(const google::protobuf::Message& message) {
    return to_json(message).line();
  }
};

// Prints the encoded replies unchanged.
class ProtobufPrinter final : public Printer {
 public:
  Result<std::string> get(const RangeResponse& r) const override { return r.SerializeAsString(); }
  Result<std::string> put(const PutResponse& r) const override { return r.SerializeAsString(); }
  Result<std::string> del(const DeleteRangeResponse& r) const override {
    return r.SerializeAsString();
  }
  Result<std::string> txn(const TxnResponse& r) const override { return r.SerializeAsString(); }
  Result<std::string> watch(const WatchResponse& r) const override {
    std::string out;
    for (const auto& event : r.events()) out += event.SerializeAsString();
    return out;
  }
  Result<std::string> grant(const LeaseGrantResponse&) const override { return unsupported(); }
  Result<std::string> revoke(std::int64_t, const LeaseRevokeResponse& r) const override {
    return r.SerializeAsString();
  }
  Result<std::string> time_to_live(const LeaseTimeToLiveResponse&, bool) const override {
    return unsupported();
  }
  Result<std::string> leases(const LeaseLeasesResponse&) const override { return unsupported(); }
  Result<std::string> keep_alive(const LeaseKeepAliveResponse&) const override {
    return unsupported();
  }
  Result<std::string> alarms(const AlarmResponse& r) const override {
    return r.SerializeAsString();
  }
  Result<std::string> members(const MemberListResponse& r) const override {
    return r.SerializeAsString();
  }
  Result<std::string> member_added(const std::string&, const MemberAddResponse& r) const override {
    return r.SerializeAsString();
  }
  Result<std::string> member_changed(const MemberChange& change) const override {
    return change.reply.SerializeAsString();
  }
  Result<std::string> leader_moved(const LeaderMove& move) const override {
    return move.reply.SerializeAsString();
  }
  Result<std::string> account(const std::string&,
                              const google::protobuf::Message& reply) const override {
    return reply.SerializeAsString();
  }
  Result<std::string> snapshot_saved(const SavedSnapshot&) const override { return unsupported(); }
  Result<std::string> endpoint_status(const std::vector<EndpointStatus>&) const override {
    return unsupported();
  }
  Result<std::string> endpoint_health(const std::vector<EndpointHealth>&) const override {
    return unsupported();
  }
  Result<std::string> endpoint_hash(const std::vector<EndpointHash>&) const override {
    return unsupported();
  }

 private:
  static Error unsupported() {
    return {Errc::invalid_argument, "--write-out protobuf does not go with this command"};
  }
};

}  // namespace

std::unique_ptr<Printer> make_json_printer() {
  return std::make_unique<JsonPrinter>();
}
std::unique_ptr<Printer> make_protobuf_printer() {
  return std::make_unique<ProtobufPrinter>();
}

}  // namespace conclave::cli
