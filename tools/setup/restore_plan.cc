#include "conclave/setup/restore_plan.h"

#include <algorithm>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/crc32c.h"
#include "conclave/base/text/address_spelling.h"
#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/numbers.h"

namespace conclave::setup {
namespace {

constexpr char kFormerDataPrefix[] = "before-restore-";
constexpr char kNewIdHint[] = "run the command here without --id to get a new id for all members";

std::string setting_or(const HostFacts& host, const std::string& name,
                       const std::string& fallback) {
  const std::string value = host.server_setting(name);
  return value.empty() ? fallback : value;
}

// Missing settings default to the values of the package's standalone server.
Result<server::NodeOptions> configured_member(const HostFacts& host) {
  const std::string file = host.server_settings_path();
  server::NodeOptions member;
  member.name = setting_or(host, "NAME", host.host_name);
  member.wal_dir = host.server_setting("WAL_DIR");
  member.peer_tls = {.certificate = host.server_setting("PEER_CERT_FILE"),
                     .private_key = host.server_setting("PEER_KEY_FILE"),
                     .trusted_ca = host.server_setting("PEER_TRUSTED_CA_FILE")};
  const auto own =
      parse_urls(setting_or(host, "INITIAL_ADVERTISE_PEER_URLS", "http://localhost:2380"));
  if (!own) return refusal(file + ": " + own.error().message);
  member.peer_urls = url_texts(*own);
  Result<std::vector<NamedUrls>> all = parse_named_urls(host.server_setting("INITIAL_CLUSTER"));
  if (!all) return refusal(file + ": " + all.error().message);
  std::ranges::sort(*all, {}, &NamedUrls::name);
  if (!set_initial_cluster(member, *all))
    return refusal("CONCLAVE_INITIAL_CLUSTER in " + file + " lacks this member");
  return member;
}

bool is_below(const std::filesystem::path& path, const std::filesystem::path& root) {
  const std::filesystem::path way =
      path.lexically_normal().lexically_relative(root.lexically_normal());
  return !way.empty() && *way.begin() != "..";
}

// `revocations` stays, so that a certificate that was revoked after the snapshot is still refused.
bool stays_in_place(const std::string& name) {
  return name == "unpacked" || name == "restoring" || name == "revocations" ||
         name == "lost+found" || name.starts_with(kFormerDataPrefix);
}

// If an interrupted restore has moved part of the old data, move the rest to the same folder.
std::string folder_for_former_data(const RestoreFacts& facts) {
  int last = 0;
  for (const auto& [name, inside] : facts.entries) {
    if (!name.starts_with(kFormerDataPrefix)) continue;
    last =
        std::max(last, parse_integer<int>(name.substr(sizeof kFormerDataPrefix - 1)).value_or(0));
  }
  const auto found = facts.entries.find(kFormerDataPrefix + std::to_string(last));
  const auto is_in_data = [&](const std::string& name) { return facts.entries.contains(name); };
  const bool has_room =
      found != facts.entries.end() && std::ranges::none_of(found->second, is_in_data);
  return kFormerDataPrefix + std::to_string(has_room ? last : last + 1);
}

// Returns when this member's revision was last bumped to the current time, or 0 if never.
std::time_t last_bump_time(const RestoreFacts& facts) {
  return std::max({time_of_restore(facts.marked_id).value_or(0),
                   time_of_restore(facts.recorded_id).value_or(0), facts.forced_at});
}

// Rejects a reused id, because a second restore with it would repeat the same fencing tokens.
Result<void> check_unused(const std::string& id, std::time_t time, const RestoreTarget& target,
                          const RestoreFacts& facts) {
  // An unfinished restore may reuse its id, because no server has run on its data.
  if (facts.marked_id == id) return {};
  if (time < earliest_id_time(facts, target.host.now)) {
    const std::string& last = facts.marked_id.empty() ? facts.recorded_id : facts.marked_id;
    const bool was_forced = facts.forced_at > time_of_restore(last).value_or(0);
    const std::string event = was_forced ? "gone on alone" : "had the restore " + last;
    return refusal("this member has " + event + ", and the id must be later; " + kNewIdHint +
                   (was_forced ? ". But if it had no data, and `conclave status` shows it as "
                                 "healthy, it has already joined the restored cluster"
                               : ""));
  }
  const Result<void> recent = server::check_restore_time(time, target.host.now);
  if (recent) return {};
  return refusal("the id " + recent.error().message + "; check the clocks, or " + kNewIdHint);
}

std::vector<std::string> risks_of(std::time_t time, const RestoreTarget& target,
                                  const RestoreFacts& facts) {
  std::vector<std::string> risks;
  // Without a renewed bundle, the member list in the settings may be outdated.
  const bool may_be_outdated = !target.has_bundle && !target.member.initial_cluster.empty();
  if (!facts.running_outsiders.empty()) {
    risks.push_back("members that this restore leaves out still run at " +
                    joined(facts.running_outsiders, ", ") +
                    (may_be_outdated
                         ? ", so add this member's renewed bundle as a second argument, or"
                         : ", so") +
                    " stop them; otherwise two clusters could give out the same locks");
  }
  const std::optional<bool>& has_authentication = facts.snapshot.has_authentication;
  if (!target.host.server_setting("TRUSTED_CA_FILE").empty() && has_authentication != true) {
    risks.push_back(
        std::string(has_authentication ? "authentication is off in the snapshot"
                                       : "authentication may be off in etcd's snapshot") +
        ", which gives every certificate full access until you run conclave setup client");
  }
  const std::vector<std::string>& saved = facts.snapshot.peer_urls;
  if (may_be_outdated && !saved.empty() &&
      !std::ranges::is_permutation(configured_peer_urls(target.host), saved)) {
    risks.push_back("the snapshot has other members than this machine's settings, " +
                    target.members() +
                    ", so add this member's renewed bundle as a second argument");
  }
  if (const std::time_t last = last_bump_time(facts); last > time) {
    risks.push_back("this member was restored or went on alone at a time " +
                    std::to_string(last - target.host.now) +
                    " s ahead of its clock, so fences may fall if the cluster has served since");
  }
  if (facts.snapshot.revision / 1'000'000 > time) {
    risks.emplace_back(
        "the snapshot's revision is ahead of the id's time, so fences may repeat or fall");
  }
  return risks;
}

}  // namespace

bool set_initial_cluster(server::NodeOptions& member, const std::vector<NamedUrls>& all) {
  bool is_listed = all.empty();
  for (const NamedUrls& each : all) {
    const std::vector<std::string> urls = url_texts(each.urls);
    member.initial_cluster.push_back({each.name, urls});
    if (each.name != member.name || !are_same_addresses(urls, member.peer_urls)) continue;
    is_listed = true;
    member.peer_urls = urls;  // the ids are computed from this spelling
  }
  return is_listed;
}

std::string RestoreTarget::members() const {
  if (member.initial_cluster.empty()) return member.name + "=" + joined(member.peer_urls, ",");
  std::vector<std::string> all;
  for (const auto& one : member.initial_cluster) {
    for (const std::string& url : one.peer_urls) all.push_back(one.name + "=" + url);
  }
  return joined(all, ",");
}

Result<RestoreTarget> restore_target(const Bundle* bundle, const HostFacts& host, bool is_forced) {
  RestoreTarget target{.host = host, .has_bundle = bundle != nullptr};
  std::string& settings = target.host.server_settings;
  if (bundle != nullptr) {
    if (bundle->kind != Bundle::Kind::member) return refusal("the bundle is not a member's");
    // Refuse another member's bundle, since a user may paste the same restore command on every
    // host. --force does not skip this check, because sites with forwarded addresses always use it.
    const std::string own_name = host.server_setting("NAME");
    if (own_name != bundle->name && bundle->site.find(own_name) != nullptr &&
        !host.server_setting("INITIAL_CLUSTER").empty()) {
      return refusal("this machine is the member " + own_name + ", but the bundle is for " +
                     bundle->name + "; give each member its own bundle");
    }
    Result<std::vector<Change>> files = plan_member_files(*bundle, host, is_forced);
    if (!files) return refusal("the bundle does not fit: " + files.error().message);
    target.files = *std::move(files);
    settings = with_settings(settings, member_settings(*bundle, host));
  } else if (settings.empty()) {
    return refusal("there is no " + host.server_settings_path().string() +
                   "; also name this member's bundle");
  }
  Result<server::NodeOptions> member = configured_member(target.host);
  if (!member) return member.error();
  target.member = *std::move(member);
  target.member.data_dir = target.unpacked();
  if (!host.is_live() && !is_below(target.unpacked(), host.root))
    return refusal("the data directory " + target.host.data_directory().string() +
                   " is outside --root");
  // Clear any leftover --force-new-cluster, which would make each member a cluster of its own.
  Settings changed{{"CONCLAVE_FORCE_NEW_CLUSTER", ""}, {"ETCD_FORCE_NEW_CLUSTER", ""}};
  // If the restored data are lost later, the members must not found an empty cluster by themselves.
  if (!target.member.initial_cluster.empty())
    changed["CONCLAVE_INITIAL_CLUSTER_STATE"] = "existing";
  settings = with_settings(settings, changed);
  return target;
}

std::set<std::string> configured_peer_urls(const HostFacts& host) {
  const Result<server::NodeOptions> member = configured_member(host);
  if (!member) return {};
  std::set<std::string> urls(member->peer_urls.begin(), member->peer_urls.end());
  for (const auto& one : member->initial_cluster)
    urls.insert(one.peer_urls.begin(), one.peer_urls.end());
  return urls;
}

std::vector<Url> left_out_members(const RestoreTarget& target, const HostFacts& former,
                                  const RestoreFacts& facts) {
  std::set<std::string> urls = configured_peer_urls(former);
  urls.insert(facts.snapshot.peer_urls.begin(), facts.snapshot.peer_urls.end());
  urls.insert(facts.former_peer_urls.begin(), facts.former_peer_urls.end());
  if (const Result<server::NodeOptions> before = configured_member(former)) {
    // Leave out this host's own server, because the restore stops it.
    for (const std::string& own : before->peer_urls) urls.erase(own);
  }
  for (const std::string& url : configured_peer_urls(target.host)) urls.erase(url);
  std::vector<Url> left_out;
  for (const std::string& text : urls) {
    // Every standalone server has this peer URL, so it says nothing about the host.
    if (text == "http://localhost:2380") continue;
    if (const Result<Url> url = parse_url(text)) left_out.push_back(*url);
  }
  return left_out;
}

std::time_t earliest_id_time(const RestoreFacts& facts, std::time_t now) {
  const std::time_t last = last_bump_time(facts);
  return last > now && !server::check_restore_time(last, now - 1) ? 0 : last + 1;
}

std::string restore_id(std::time_t time, const server::SnapshotSummary& snapshot,
                       const RestoreTarget& target) {
  const std::string agreed =
      formatted("{} {} {} {}", time, snapshot.revision, hex(snapshot.checksum), target.members());
  return std::to_string(time) + "-" + hex(crc32c(agreed));
}

std::optional<std::time_t> time_of_restore(const std::string& id) {
  const std::size_t dash = id.find('-');
  if (dash == std::string::npos) return std::nullopt;
  return parse_integer<std::time_t>(id.substr(0, dash));
}

std::vector<Change> plan_exchange(const std::string& id, const RestoreTarget& target,
                                  const RestoreFacts& facts) {
  const HostFacts& host = target.host;
  const std::filesystem::path data = host.data_directory();
  const std::filesystem::path former = data / folder_for_former_data(facts);
  std::vector<Change> changes;
  // Run chown first, or a server that starts meanwhile would report a misleading permission error.
  if (host.is_live()) {
    RunProgram chown{{"chown", "-RHh", std::string(kServerUser) + ":", data}};
    if (!target.member.wal_dir.empty()) chown.words.push_back(target.member.wal_dir);
    changes.emplace_back(std::move(chown));
  }
  for (const auto& [name, inside] : facts.entries) {
    if (!stays_in_place(name)) changes.emplace_back(MoveFile{data / name, former / name});
  }
  for (const char* name : {"log", "store", "member"})
    changes.emplace_back(MoveFile{target.unpacked() / name, data / name});
  changes.emplace_back(RemovePath{target.unpacked()});
  // Store the data directory's path with a separate log, so the server notices a missing directory.
  if (!target.member.wal_dir.empty())
    changes.emplace_back(data_file(data / "log/data-directory", data));
  changes.emplace_back(WriteFile{host.server_settings_path(), host.server_settings});
  changes.emplace_back(WriteFile{target.record(), id + "\n"});
  changes.emplace_back(RemovePath{target.mark()});
  add_server_start(changes, host, /*is_running=*/false);
  return changes;
}

Result<RestorePlan> plan_restore(const std::string& id, const RestoreTarget& target,
                                 const RestoreFacts& facts, bool is_forced) {
  const HostFacts& host = target.host;
  const std::optional<std::time_t> time = time_of_restore(id);
  if (!time || id != restore_id(*time, facts.snapshot, target)) {
    return refusal(
        "the id is mistyped, or was made for another snapshot or for other members than " +
        target.members() + "; give all members the same file, and their present bundles");
  }
  RestorePlan plan;
  if (facts.recorded_id == id && !facts.entries.contains("restoring")) {
    if (!facts.entries.contains("member")) {
      return refusal(
          "this member has had that restore, and has lost its data since; replace the member, or " +
          std::string(kNewIdHint));
    }
    plan.is_finished = true;
    add_server_start(plan.exchange, host, facts.is_server_running);
    return plan;
  }
  if (Result<void> good = check_unused(id, *time, target, facts); !good) return good.error();
  plan.warnings = risks_of(*time, target, facts);
  // Name all risks at once, because --force accepts all of them.
  if (!plan.warnings.empty() && !is_forced)
    return refusal(joined(plan.warnings, "; also, ") + ". To go on regardless, add --force");
  // These cases only warn: an unreachable member is usually lost, and old data is often damaged.
  if (const auto& urls = facts.former_peer_urls;
      urls.empty() ? !target.member.initial_cluster.empty() : urls != configured_peer_urls(host)) {
    plan.warnings.push_back(
        "the former members " + (urls.empty() ? "are unknown" : "were " + joined(urls, ",")) +
        "; stop those that are left out for good, or restore all with their renewed bundles");
  }
  if (facts.is_server_running && !host.has_systemctl)
    return refusal("conclaved is running, and systemd does not manage it; stop it first");
  plan.stop.emplace_back(data_file(target.mark(), id + "\n"));
  // Install the files first. With the tarball, they include the systemd unit that is stopped next.
  plan.stop.append_range(target.files);
  add_systemctl(plan.stop, host, {"stop", "conclaved"});
  plan.exchange = plan_exchange(id, target, facts);
  return plan;
}

}  // namespace conclave::setup
