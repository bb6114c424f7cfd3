#include "conclave/setup/restore.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>
#include <vector>

#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/numbers.h"
#include "conclave/base/text/text.h"
#include "conclave/lmdb/store.h"
#include "conclave/node/data_directory.h"
#include "conclave/node/identity.h"
#include "conclave/node/peer_links.h"
#include "conclave/node/peer_survey.h"
#include "conclave/runner/guardian/notice.h"
#include "conclave/setup/diagnosis.h"
#include "conclave/setup/install.h"
#include "conclave/setup/restore_plan.h"
#include "conclave/wal/disk.h"

namespace conclave::setup {
namespace {

Error with_nothing_changed(const Error& error) {
  return {Errc::refused, "nothing was changed: " + error.message};
}

Result<void> list_data_directory(RestoreFacts& facts, const RestoreTarget& target) {
  facts.entries.clear();
  const std::filesystem::path data = target.host.data_directory();
  // Check both directories, because the restore makes the server's user their owner.
  for (const std::string& path : {data.string(), target.member.wal_dir}) {
    if (Result<void> checked = server::check_links_to(path); !checked) return checked;
  }
  std::error_code error;
  if (!std::filesystem::exists(data, error) && !error) return {};
  wal::PosixDisk disk;
  const Result<std::vector<std::string>> names = disk.list(data);
  if (!names) return names.error();
  for (const std::string& name : *names) {
    RestoreFacts::Names& inside = facts.entries[name];
    if (const auto listed = disk.list(data / name)) inside.insert(listed->begin(), listed->end());
  }
  return {};
}

// A running server holds a lock on its log.
bool is_in_use(const RestoreTarget& target) {
  const auto lock = wal::PosixDisk().lock_directory(target.host.data_directory() / "log");
  return !lock && lock.error().code == Errc::unavailable;
}

// Reads the former members from the local store, as settings and snapshots may be outdated. Also
// asks the running members, because the local store may be in use, behind, damaged or gone.
RestoreFacts::Names former_peer_urls(const HostFacts& former, const tls::Files& files) {
  RestoreFacts::Names urls;
  const auto add = [&urls](const replica::Membership& members) {
    for (const replica::Member& one : members.all())
      urls.insert(one.peer_urls.begin(), one.peer_urls.end());
  };
  const std::filesystem::path directory = former.data_directory() / "store";
  // Check that the store exists, because opening a missing store would create it.
  if (std::error_code absent; std::filesystem::exists(directory / "data.mdb", absent)) {
    const server::AsDataOwner as_owner(former.data_directory(), /*is_repair=*/false);
    const auto store = lmdb::Store::open(directory);
    const auto members = store ? replica::StateMachine::stored_membership(**store) : store.error();
    if (members) add(*members);
  }
  const RestoreFacts::Names peers = configured_peer_urls(former);
  const auto take = [&add](const std::string& response) {
    if (const auto cluster = server::decode_description(response)) add(cluster->membership);
    return false;
  };
  static_cast<void>(transport::fetch_description({peers.begin(), peers.end()}, files,
                                                 std::chrono::seconds(3), take));
  return urls;
}

Result<RestoreFacts> gather_restore_facts(const RestoreOptions& options, const HostFacts& former,
                                          const RestoreTarget& target) {
  Result<server::SnapshotSummary> snapshot = server::inspect_snapshot(options.snapshot_path);
  if (!snapshot) return snapshot.error();
  RestoreFacts facts{.snapshot = *std::move(snapshot), .is_server_running = is_in_use(target)};
  if (Result<void> listed = list_data_directory(facts, target); !listed) return listed.error();
  for (const auto& [path, id] :
       {std::pair(target.mark(), &facts.marked_id), {target.record(), &facts.recorded_id}}) {
    const Result<std::string> text = text_of_file(path);
    if (!text) return text.error();
    *id = trimmed(*text);
  }
  // A damaged file must not prevent the restore.
  const auto revision = text_of_file(target.host.data_directory() / "revision").value_or("");
  facts.forced_at = parse_integer<std::int64_t>(trimmed(revision)).value_or(0) / 1'000'000;
  const server::NodeOptions& member = target.member;
  if (!former.server_settings.empty())
    facts.former_peer_urls = former_peer_urls(former, member.peer_tls);
  replica::Membership members(server::initial_members(member));
  members.set_dating(replica::Dating::wanted);
  facts.running_outsiders = server::outlasting_peers(
      members, server::founder_id(member, member.peer_urls), member.peer_tls);
  for (const Url& url : left_out_members(target, former, facts)) {
    if (is_open(url)) facts.running_outsiders.push_back(url.address());
  }
  return facts;
}

Result<void> offer_id(const RestoreOptions& options, const RestoreTarget& target,
                      const RestoreFacts& facts, const std::string& id) {
  tell(false, formatted("The snapshot is intact, and has revision {}.", facts.snapshot.revision));
  tell(false, "The members will be " + target.members());
  if (!facts.recorded_id.empty())
    tell(false, "The last restore of this member had the id " + facts.recorded_id + ".");
  std::string line = "conclave setup restore " + shell_word(options.snapshot_path);
  if (!options.bundle_path.empty()) line += " " + shell_word(options.bundle_path);
  if (!target.host.is_live()) line += " --root " + shell_word(options.root.string());
  tell(false,
       std::string(
           "To discard all that was written since, run this on every member within an hour") +
           (options.bundle_path.empty() ? ":" : ", each with its own bundle:"));
  tell(false, formatted("  {}{} --id {}", line, options.is_forced ? " --force" : "", id));
  if (options.is_dry_run) return {};
  return with_nothing_changed(refusal("--id is missing"));
}

// Unpacks the snapshot while the old server still runs, so that a failure here causes no outage.
Result<void> unpack(const RestoreOptions& options, const RestoreTarget& target,
                    const RestoreFacts& facts) {
  const std::filesystem::path data = target.host.data_directory();
  const std::vector<Change> tidy{RemovePath{target.unpacked()}};
  if (Result<void> done = carry_out(tidy, options.is_dry_run, data); !done) return done;
  tell(options.is_dry_run,
       formatted("unpack {} into {}", options.snapshot_path, target.unpacked().string()));
  if (options.is_dry_run) return {};
  {
    const server::AsDataOwner as_owner(data, /*is_repair=*/false);
    if (auto made = server::DataDirectory(target.unpacked()).make(); !made) return made;
  }
  const auto time = std::chrono::system_clock::from_time_t(time_of_restore(options.id).value_or(0));
  const auto made = server::restore_snapshot(options.snapshot_path, target.member, {.time = time});
  if (!made) return made.error();
  if (made->checksum != facts.snapshot.checksum)
    return refusal(options.snapshot_path + " has changed since it was checked");
  for (const std::string& warning : made->warnings) remark("warning: " + warning);
  return {};
}

Result<void> replace_data(const RestoreOptions& options, const RestoreTarget& target,
                          RestoreFacts facts, const RestorePlan& plan) {
  const std::filesystem::path data = target.host.data_directory();
  if (Result<void> done = carry_out(plan.stop, options.is_dry_run, data); !done) return done;
  if (options.is_dry_run) return carry_out(plan.exchange, true);
  if (is_in_use(target)) return refusal("conclaved is still running; stop it");
  if (Result<void> listed = list_data_directory(facts, target); !listed) return listed;
  return carry_out(plan_exchange(options.id, target, facts), false, data);
}

// The first URL of a setting, as this host can reach it.
std::optional<Url> local_url(const std::string& setting) {
  const Result<std::vector<Url>> urls = parse_urls(setting);
  if (!urls || urls->empty()) return std::nullopt;
  Url url = urls->front();
  if (is_wildcard_host(url.host)) url.host = url.host == "::" ? "::1" : "127.0.0.1";
  return url;
}

Result<void> try_server(const RestoreTarget& target) {
  const HostFacts& host = target.host;
  if (!host.has_systemctl) {
    tell(false,
         "Now start conclaved with the variables in " + host.server_settings_path().string());
    return {};
  }
  const bool is_alone = target.member.initial_cluster.size() < 2;
  const Url port =
      local_url(host.server_setting(is_alone ? "LISTEN_CLIENT_URLS" : "LISTEN_PEER_URLS"))
          .value_or(Url{"http", "127.0.0.1", 2379});
  const Result<bool> is_healthy =
      try_restored_member(port, local_url(host.server_setting("LISTEN_METRICS_URLS")), host.now);
  if (!is_healthy) return is_healthy.error();
  const char* const state = *is_healthy ? "is healthy."
                            : is_alone  ? "runs."
                                        : "waits for the other members.";
  tell(false, formatted("The member {} is restored, and {}", target.member.name, state));
  return {};
}

Result<void> restore_member(const RestoreOptions& options, const HostFacts& former,
                            const RestoreTarget& target) {
  Result<RestoreFacts> facts = gather_restore_facts(options, former, target);
  if (!facts) return with_nothing_changed(facts.error());
  // Without an id, this run only prints an id and changes no data, so the server may keep running.
  if (options.id.empty()) facts->is_server_running = false;
  const std::time_t time = std::max(former.now, earliest_id_time(*facts, former.now));
  const std::string id =
      options.id.empty() ? restore_id(time, facts->snapshot, target) : options.id;
  const Result<RestorePlan> plan = plan_restore(id, target, *facts, options.is_forced);
  if (!plan) return with_nothing_changed(plan.error());
  for (const std::string& warning : plan->warnings) remark("warning: " + warning);
  if (options.id.empty()) return offer_id(options, target, *facts, id);
  if (plan->is_finished) {
    tell(false, "This member has had that restore already, and keeps its present data.");
    if (Result<void> done = carry_out(plan->exchange, options.is_dry_run); !done) return done;
    if (!former.has_systemctl) return {};
  } else {
    if (Result<void> done = unpack(options, target, *facts); !done) return done;
    if (Result<void> done = replace_data(options, target, *facts, *plan); !done)
      return Error{done.error().code,
                   done.error().message + "; the restore is unfinished, so repeat this command"};
  }
  return options.is_dry_run ? Result<void>() : try_server(target);
}

}  // namespace

Result<void> restore(const RestoreOptions& options) {
  std::optional<Bundle> bundle;
  if (!options.bundle_path.empty()) {
    Result<Bundle> read = read_bundle(options.bundle_path);
    if (!read)
      return with_nothing_changed(refusal(options.bundle_path + ": " + read.error().message));
    bundle = *std::move(read);
  }
  const Bundle* const given = bundle ? &*bundle : nullptr;
  const Result<HostFacts> former = gather_facts(given, options.root);
  if (!former) return with_nothing_changed(former.error());
  const Result<RestoreTarget> target = restore_target(given, *former, options.is_forced);
  if (!target) return with_nothing_changed(target.error());
  // Two runs at once would move each other's files. The data directory may not exist yet, so the
  // lock is on the directory of the settings.
  const auto lock = wal::PosixDisk().lock_directory(former->server_settings_path().parent_path());
  if (!lock && lock.error().code == Errc::unavailable)
    return with_nothing_changed(refusal("another restore is running on this machine"));
  return restore_member(options, *former, *target);
}

}  // namespace conclave::setup
