#include "conclave/node/identity.h"

#include <algorithm>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/digest.h"
#include "conclave/base/os/host_identity.h"
#include "conclave/base/os/random_seed.h"
#include "conclave/base/text/address_spelling.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/utf8.h"

namespace conclave::server {
namespace {

constexpr std::chrono::seconds kJoinTimeout{30};

// The ids are computed once and then stored, so it only matters that different
// names rarely have the same hash.
std::uint64_t id_of(std::string_view name) {
  const std::uint64_t hash = fnv1a(name);
  return hash == 0 ? 1 : hash;
}

std::string joined(std::vector<std::string> urls) {
  std::ranges::sort(urls);
  std::string text;
  for (const std::string& url : urls) text += " " + url;
  return text;
}

Identity read_identity(ByteReader& reader) {
  Identity identity;
  identity.cluster_id = reader.le<std::uint64_t>().value_or(0);
  identity.member_id = reader.le<std::uint64_t>().value_or(0);
  identity.data_incarnation = reader.le<std::uint64_t>().value_or(0);
  identity.joined = reader.le<std::uint8_t>().value_or(0) != 0;
  identity.made_at = reader.le<Level>().value_or(kFirstLevel);
  identity.given_up = reader.le<std::uint64_t>().value_or(0);
  return identity;
}

Result<Identity> identity_from_others(const NodeOptions& options) {
  const Result<ClusterDescription> description = ask_others(options, urls_of_others(options));
  if (!description) return description.error();
  if (const auto* own = replica::find_by_peer_urls(description->membership, options.peer_urls)) {
    return Identity{description->cluster_id, own->id, 0, true};
  }
  return Error{Errc::refused, "the cluster knows no member with the peer URLs" +
                                  joined(options.peer_urls) +
                                  ": add it first, with conclave member add"};
}

}  // namespace

std::uint64_t founder_id(const NodeOptions& options, const std::vector<std::string>& peer_urls) {
  return id_of("member " + options.cluster_token + joined(peer_urls));
}

std::uint64_t founded_cluster_id(const NodeOptions& options) {
  std::vector<std::string> all;
  for (const auto& member : options.initial_cluster) {
    all.append_range(member.peer_urls);
  }
  if (all.empty()) all = options.peer_urls;
  return id_of("cluster " + options.cluster_token + joined(all));
}

std::vector<std::string> urls_of_others(const NodeOptions& options) {
  std::vector<std::string> others;
  for (const auto& member : options.initial_cluster) {
    if (member.name == options.name) continue;
    others.append_range(member.peer_urls);
  }
  return others;
}

Result<ClusterDescription> ask_others(const NodeOptions& options,
                                      const std::vector<std::string>& urls) {
  if (urls.empty()) {
    return Error{Errc::invalid_argument,
                 "this member has to get its data from the others, so --initial-cluster has to "
                 "name them"};
  }
  // Wait for a response that lists this member. A peer may omit it because the peer lags behind or
  // has not received its first snapshot.
  Result<ClusterDescription> best = Error{Errc::unavailable, "no description"};
  const auto is_enough = [&](const std::string& answer) {
    Result<ClusterDescription> told = decode_description(answer);
    const bool knows =
        told && replica::find_by_peer_urls(told->membership, options.peer_urls) != nullptr;
    if (!best || knows || (told && best->membership.empty())) best = std::move(told);
    return knows;
  };
  const auto keeps_waiting = [&] { return !options.keeps_waiting || options.keeps_waiting(""); };
  const Result<void> asked =
      transport::fetch_description(urls, options.peer_tls, kJoinTimeout, is_enough, keeps_waiting);
  if (!asked) {
    return Error{asked.error().code, "none of the other members answers: " + asked.error().message};
  }
  if (best && best->membership.empty()) {
    return Error{Errc::unavailable,
                 "the members that answer have no data either: start one that has data"};
  }
  return best;
}

std::string encode(const Identity& identity) {
  std::string bytes;
  append_le(bytes, identity.cluster_id);
  append_le(bytes, identity.member_id);
  append_le(bytes, identity.data_incarnation);
  append_le<std::uint8_t>(bytes, identity.joined ? 1 : 0);
  append_le(bytes, identity.made_at);
  append_le(bytes, identity.given_up);
  return bytes;
}

Result<Identity> decode_identity(std::string_view bytes, const std::string& where) {
  ByteReader reader(bytes);
  const Identity identity = read_identity(reader);
  if (identity.member_id != 0) return identity;
  return Error{Errc::corrupt, where + " does not say which member it belongs to"};
}

std::string encode(const LogMetadata& metadata) {
  std::string bytes = encode(metadata.identity);
  append_le<std::uint8_t>(bytes, metadata.replaces_lost_log ? 1 : 0);
  const std::string founders = metadata.founders.empty() ? "" : metadata.founders.encode();
  append_le(bytes, static_cast<std::uint32_t>(founders.size()));
  return bytes + founders;
}

Result<LogMetadata> decode_metadata(std::string_view bytes, const std::string& where) {
  if (const auto identity = decode_identity(bytes, where); !identity) return identity.error();
  ByteReader reader(bytes);
  LogMetadata metadata{.identity = read_identity(reader)};
  metadata.replaces_lost_log = reader.le<std::uint8_t>().value_or(0) != 0;
  const auto founders = reader.take(reader.le<std::uint32_t>().value_or(0));
  if (!founders || founders->empty()) return metadata;
  if (Result<void> read = metadata.founders.restore(*founders); !read) return read.error();
  return metadata;
}

std::vector<replica::Member> initial_members(const NodeOptions& options) {
  std::vector<replica::Member> members;
  const auto add = [&](const std::string& name, const std::vector<std::string>& peer_urls) {
    replica::Member& member = members.emplace_back();
    member.id = founder_id(options, peer_urls);
    member.name = name;
    member.peer_urls = peer_urls;
  };
  for (const auto& initial : options.initial_cluster) add(initial.name, initial.peer_urls);
  if (members.empty()) add(options.name, options.peer_urls);
  return members;
}

Result<void> check_member_texts(const NodeOptions& options) {
  std::vector<std::string> texts{options.name};
  const auto add = [&texts](const std::vector<std::string>& urls) { texts.append_range(urls); };
  add(options.client_urls);
  add(options.peer_urls);
  for (const NodeOptions::InitialMember& member : options.initial_cluster) {
    texts.push_back(member.name);
    add(member.peer_urls);
  }
  for (const std::string& text : texts) {
    if (is_utf8(text)) continue;
    return Error{Errc::invalid_argument,
                 "a member's name or URL is not UTF-8: \"" + as_utf8(text) + "\""};
  }
  return {};
}

Result<Identity> new_identity(const NodeOptions& options) {
  Result<Identity> identity =
      options.joins ? identity_from_others(options)
                    : Identity{founded_cluster_id(options), founder_id(options, options.peer_urls)};
  if (!identity) return identity;
  // Single servers with the default peer URL would all get one id, and a client that lists two of
  // them could not tell that they are different clusters.
  const bool has_default_url =
      options.peer_urls == std::vector<std::string>{"http://localhost:2380"};
  if (has_default_url && !options.listen_peer_urls.empty() && urls_of_others(options).empty()) {
    identity->cluster_id = id_of(hex(identity->cluster_id) + own_fingerprint() + options.name +
                                 joined(options.client_urls));
  }
  identity->data_incarnation = random_seed();
  identity->made_at = kOwnLevel;
  return identity;
}

Identity recovered_identity(const replica::EmptyStart& start) {
  const std::uint64_t recorded = start.self.data_incarnation;
  return {.cluster_id = start.cluster.cluster_id,
          .member_id = start.self.id,
          .data_incarnation = recorded != 0 ? recorded : random_seed(),
          .joined = true,
          .made_at = kOwnLevel};
}

Result<void> check_not_alone(const NodeOptions& options, const replica::Membership& members) {
  if (options.initial_cluster.size() < 2 || members.empty() || members.has_had_others()) return {};
  return Error{
      Errc::refused,
      formatted("--initial-cluster names {} members, but the data in {} are of a cluster of one, "
                "which shares no key or lock with the others. To found that cluster, move the data "
                "away, or restore with the same --initial-cluster. To keep this one, start without "
                "the flag, and grow it with conclave member add",
                options.initial_cluster.size(), options.data_dir)};
}

Result<void> check_no_former_log(const NodeOptions& options, const DataDirectory& directory,
                                 const Identity& identity) {
  if (options.wal_dir.empty()) return {};
  const auto logs = directory.logs_below(options.wal_dir);
  if (!logs) return logs.error();
  for (const DataDirectory::PlacedLog& log : *logs) {
    const Result<Identity> owner = decode_identity(log.metadata, log.path);
    const bool has_same_ids =
        owner && owner->cluster_id == identity.cluster_id && owner->member_id == identity.member_id;
    if (!log.is_of_this_directory.value_or(has_same_ids)) continue;
    return Error{Errc::refused, "the data directory " + directory.path() + " is empty, but " +
                                    log.path + " is a log of it: is its disk mounted? To begin " +
                                    "anew without the former data, remove that log"};
  }
  return {};
}

}  // namespace conclave::server
