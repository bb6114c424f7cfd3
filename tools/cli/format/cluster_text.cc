#include "conclave/cli/format/cluster_text.h"

#include <algorithm>
#include <utility>

#include "conclave/api/server_name.h"
#include "conclave/base/bytes.h"
#include "conclave/base/level.h"
#include "conclave/base/text/format.h"
#include "conclave/cli/format/fields.h"
#include "conclave/cli/format/json_text.h"
#include "conclave/cli/format/table.h"

namespace conclave::cli {
namespace {

using namespace etcdserverpb;  // NOLINT: a file of printers of this package's messages

std::string yes_no(bool value) {
  return value ? "true" : "false";
}

// The table format draws frames around the cells, and the simple format joins them with commas.
Result<std::string> table_or_lines(const PrintOptions& options,
                                   const std::vector<std::string>& titles, const Rows& rows) {
  if (options.format == Format::table) return draw_table(titles, rows);
  if (options.format != Format::simple) return unsupported(options);
  std::string out;
  for (const auto& row : rows) out += joined(row, ", ") + "\n";
  return out;
}

// Returns "Member ID added to cluster ID", with both ids padded to 16 columns.
std::string member_line(std::uint64_t member, std::string_view what,
                        const etcdserverpb::ResponseHeader& header) {
  const auto wide = [](std::uint64_t id) {
    return std::string(16 - hex(id).size(), ' ') + hex(id);
  };
  return formatted("Member {} {} cluster {}\n", wide(member), what, wide(header.cluster_id()));
}

// "m0=http://10.0.0.1:2380,m3=http://10.0.0.4:2380": all members, the new one among them.
std::string initial_cluster(const std::string& name, const etcdserverpb::MemberAddResponse& reply) {
  std::string out;
  for (const auto& member : reply.members()) {
    const std::string& its_name = member.id() == reply.member().id() ? name : member.name();
    for (const std::string& url : member.peerurls()) {
      out.append(out.empty() ? "" : ",").append(its_name).append("=").append(url);
    }
  }
  return out;
}

// The server at an endpoint: "Conclave" and its version, or for etcd the version alone, as etcdctl
// prints it.
std::string server_text(const etcdserverpb::StatusResponse& status) {
  return status.server().empty() ? status.version() : printable(status.server());
}

// The format levels (kvcore/replica/LEVELS.md) that a server reports for itself and for its
// cluster, or kUnknownLevel if it reports none.
struct EndpointLevels {
  Level own = kUnknownLevel;
  Level cluster = kUnknownLevel;
};
EndpointLevels levels_at(const etcdserverpb::StatusResponse& status) {
  const std::uint64_t member = status.header().member_id();
  api::StatusLevels stated = api::levels_of(status);
  if (stated.cluster != kUnknownLevel) return {stated.members[member], stated.cluster};
  return {};
}

Json endpoint_json(const EndpointStatus& one, EndpointLevels levels) {
  Json out = Json::object().add("Endpoint", one.endpoint).add("Status", to_json(one.status));
  out.add("Member", hex(one.status.header().member_id())).add("Server", server_text(one.status));
  if (levels.own != kUnknownLevel) out.add("Level", levels.own);
  if (levels.cluster != kUnknownLevel) out.add("ClusterLevel", levels.cluster);
  return out;
}

std::string endpoint_fields(const EndpointStatus& one, EndpointLevels levels) {
  const StatusResponse& status = one.status;
  std::string out = header_fields(status.header()) + field("Version", status.version()) +
                    field("Server", server_text(status)) + field("DBSize", status.dbsize()) +
                    field("DBSizeInUse", status.dbsizeinuse()) + field("Leader", status.leader()) +
                    bool_field("IsLearner", status.islearner()) +
                    field("RaftIndex", status.raftindex()) + field("RaftTerm", status.raftterm()) +
                    field("RaftAppliedIndex", status.raftappliedindex()) +
                    unquoted_field("Errors", "[" + joined(status.errors(), " ") + "]") +
                    field("Endpoint", one.endpoint);
  if (levels.own != kUnknownLevel) out += field("Level", levels.own);
  if (levels.cluster != kUnknownLevel) out += field("ClusterLevel", levels.cluster);
  return out + "\n";
}

// Only the table format shows the bytes in use and the levels, because scripts rely on the number
// of columns in the simple format.
Result<std::string> endpoint_rows(const PrintOptions& options,
                                  const std::vector<EndpointStatus>& all) {
  const bool is_table = options.format == Format::table;
  const bool has_levels = is_table && std::ranges::any_of(all, [](const EndpointStatus& one) {
                            return levels_at(one.status).own != kUnknownLevel;
                          });
  std::vector<std::string> titles{
      "ENDPOINT",  "ID",         "VERSION",   "DB SIZE",    "IN USE",
      "IS LEADER", "IS LEARNER", "RAFT TERM", "RAFT INDEX", "RAFT APPLIED INDEX",
      "ERRORS"};
  if (has_levels) titles.insert(titles.end(), {"LEVEL", "CLUSTER LEVEL"});
  Rows rows;
  for (const auto& [endpoint, status] : all) {
    const auto member = status.header().member_id();
    std::vector<std::string> row{endpoint, hex(member), server_text(status),
                                 human_size(static_cast<std::uint64_t>(status.dbsize()))};
    if (is_table) row.push_back(human_size(static_cast<std::uint64_t>(status.dbsizeinuse())));
    row.insert(row.end(),
               {yes_no(status.leader() == member), yes_no(status.islearner()),
                std::to_string(status.raftterm()), std::to_string(status.raftindex()),
                std::to_string(status.raftappliedindex()), joined(status.errors(), ", ")});
    const EndpointLevels levels = levels_at(status);
    for (const Level level : {levels.own, levels.cluster}) {
      if (has_levels) row.push_back(level == kUnknownLevel ? "" : std::to_string(level));
    }
    rows.push_back(std::move(row));
  }
  return table_or_lines(options, titles, rows);
}

bool is_encoded(const PrintOptions& options) {
  return options.format == Format::json || options.format == Format::protobuf;
}

}  // namespace

Result<std::string> formatted(const PrintOptions& options, const MemberListResponse& reply) {
  if (is_encoded(options)) return encoded(options, reply);
  if (options.format == Format::fields) {
    std::string out = header_fields(reply.header());
    for (const Member& member : reply.members()) {
      out += field("ID", member.id()) + field("Name", member.name()) +
             repeated_field("PeerURL", member.peerurls()) +
             repeated_field("ClientURL", member.clienturls()) +
             bool_field("IsLearner", member.islearner()) + "\n";
    }
    return out;
  }
  Rows rows;
  for (const Member& member : reply.members()) {
    rows.push_back({hex(member.id()), member.name().empty() ? "unstarted" : "started",
                    member.name(), joined(member.peerurls(), ","), joined(member.clienturls(), ","),
                    yes_no(member.islearner())});
  }
  return table_or_lines(options,
                        {"ID", "STATUS", "NAME", "PEER ADDRS", "CLIENT ADDRS", "IS LEARNER"}, rows);
}

Result<std::string> formatted(const PrintOptions& options, const MemberAddResponse& reply,
                              const std::string& name) {
  if (is_encoded(options)) return encoded(options, reply);
  if (options.format == Format::simple) {
    return member_line(reply.member().id(), "added to", reply.header()) +
           "\nETCD_NAME=" + go_quoted(name) +
           "\nETCD_INITIAL_CLUSTER=" + go_quoted(initial_cluster(name, reply)) +
           "\nETCD_INITIAL_ADVERTISE_PEER_URLS=" +
           go_quoted(joined(reply.member().peerurls(), ",")) +
           "\nETCD_INITIAL_CLUSTER_STATE=\"existing\"\n";
  }
  MemberListResponse added;
  *added.mutable_header() = reply.header();
  *added.add_members() = reply.member();
  if (options.format == Format::table) return formatted(options, added);
  return *formatted(options, added) + field("InitialCluster", initial_cluster(name, reply));
}

Result<std::string> formatted(const PrintOptions& options, const MemberChange& change) {
  if (options.format != Format::simple) return formatted(options, change.reply);
  return member_line(change.member, change.what, change.reply.header());
}

Result<std::string> formatted(const PrintOptions& options, const LeaderMove& move) {
  if (is_encoded(options)) return encoded(options, move.reply);
  if (options.format == Format::fields)
    return field("FormerLeader", move.from) + field("Leader", move.to);
  if (options.format == Format::table)
    return draw_table({"FORMER LEADER", "LEADER"}, {{hex(move.from), hex(move.to)}});
  return formatted("Leadership transferred from {} to {}\n", hex(move.from), hex(move.to));
}

Result<std::string> formatted(const PrintOptions& options, const SavedSnapshot& saved) {
  if (options.format == Format::simple) {
    return formatted("Snapshot saved at {}\n{} bytes from {}, sha256 {}\n", saved.path, saved.size,
                     saved.endpoint, saved.sha256);
  }
  if (options.format == Format::json) {
    Json out = Json::object().add("file", saved.path).add("endpoint", saved.endpoint);
    return out.add("size", saved.size).add("sha256", saved.sha256).line();
  }
  if (options.format == Format::fields) {
    return field("File", saved.path) + field("Endpoint", saved.endpoint) +
           field("Size", saved.size) + field("SHA256", saved.sha256);
  }
  return table_or_lines(options, {"FILE", "ENDPOINT", "SIZE", "SHA256"},
                        {{saved.path, saved.endpoint, human_size(saved.size), saved.sha256}});
}

Result<std::string> formatted(const PrintOptions& options, const std::vector<EndpointStatus>& all) {
  if (options.format == Format::json) {
    Json out = Json::array();
    for (const EndpointStatus& one : all) out.push(endpoint_json(one, levels_at(one.status)));
    return out.line();
  }
  if (options.format != Format::fields) return endpoint_rows(options, all);
  std::string out;
  for (const EndpointStatus& one : all) out += endpoint_fields(one, levels_at(one.status));
  return out;
}

Result<std::string> formatted(const PrintOptions& options, const std::vector<EndpointHealth>& all) {
  Json json = Json::array();
  std::string simple;
  std::string fields;
  Rows rows;
  for (const auto& [endpoint, healthy, duration, error] : all) {
    const std::string took = go_duration(duration);
    Json one = Json::object().add("endpoint", endpoint).add("health", healthy).add("took", took);
    if (!error.empty()) one.add("error", error);
    json.push(one);
    simple += endpoint;
    simple += healthy ? " is healthy: successfully committed proposal: took = " + took + "\n"
                      : " is unhealthy: failed to commit proposal: " + error + "\n";
    fields += field("Endpoint", endpoint) + bool_field("Health", healthy) +
              unquoted_field("Took", took) + unquoted_field("Error", error) + "\n";
    rows.push_back({endpoint, yes_no(healthy), took, error});
  }
  if (options.format == Format::json) return json.line();
  if (options.format == Format::simple) return simple;
  if (options.format == Format::fields) return fields;
  return table_or_lines(options, {"ENDPOINT", "HEALTH", "TOOK", "ERROR"}, rows);
}

Result<std::string> formatted(const PrintOptions& options, const std::vector<EndpointHash>& all) {
  Json json = Json::array();
  std::string fields;
  Rows rows;
  for (const auto& [endpoint, hash] : all) {
    json.push(Json::object().add("Endpoint", endpoint).add("HashKV", to_json(hash)));
    fields += header_fields(hash.header()) + field("Endpoint", endpoint) +
              field("Hash", hash.hash()) + "\n";
    rows.push_back({endpoint, std::to_string(hash.hash())});
  }
  if (options.format == Format::json) return json.line();
  if (options.format == Format::fields) return fields;
  return table_or_lines(options, {"ENDPOINT", "HASH"}, rows);
}

std::string start_flags(const std::string& name, const etcdserverpb::MemberAddResponse& reply) {
  return "--name " + shell_word(name) + " --initial-cluster " +
         shell_word(initial_cluster(name, reply)) + " --initial-advertise-peer-urls " +
         shell_word(joined(reply.member().peerurls(), ",")) + " --initial-cluster-state existing";
}

std::string nameless_peers(const etcdserverpb::MemberAddResponse& reply) {
  std::string out;
  for (const auto& member : reply.members()) {
    if (member.id() == reply.member().id() || !member.name().empty()) continue;
    out += (out.empty() ? "" : ",") + joined(member.peerurls(), ",");
  }
  return out;
}

}  // namespace conclave::cli
