#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <ctime>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/base/bytes.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/url.h"
#include "conclave/cli/cluster/snapshot_file.h"
#include "conclave/cli/format/fields.h"
#include "conclave/cli/format/json_value.h"
#include "conclave/cli/format/progress_bar.h"
#include "conclave/cli/format/table.h"
#include "conclave/cli/format/terminal_line.h"
#include "conclave/cli/format/text.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/node/restore.h"
#include "conclave/runner/supervisor/signals.h"
#include "conclave/setup/restore_plan.h"

namespace conclave::cli {
namespace {

using server::SnapshotSummary;

constexpr BooleanFlag kSkipHashFlag{"skip-hash-check"};
constexpr TextFlag kToEtcdFlag{"to-etcd", ValueKind::path};
constexpr TextFlag kMemberNameFlag{"name", ValueKind::line};
constexpr TextFlag kDataDirFlag{"data-dir", ValueKind::path};
constexpr TextFlag kInitialClusterFlag{"initial-cluster"};
constexpr TextFlag kInitialClusterTokenFlag{"initial-cluster-token"};
constexpr TextFlag kInitialPeerUrlsFlag{"initial-advertise-peer-urls", ValueKind::addresses};
constexpr NumberFlag kBumpRevisionFlag{"bump-revision"};
constexpr NumberFlag kRestoreTimeFlag{"time"};
constexpr BooleanFlag kMarkCompactedFlag{"mark-compacted"};
constexpr BooleanFlag kKeepRevisionsFlag{"keep-revisions"};
constexpr TextFlag kWalDirFlag{"wal-dir", ValueKind::path};
constexpr NumberFlag kInitialMemoryMapSizeFlag{"initial-memory-map-size"};

struct SnapshotFlags {
  std::string file;
  std::string format;
  bool is_status = false;  // only `snapshot status` counts the keys, and has etcdutl's fields
  server::ReadOptions reading;
};

struct RestoreFlags {
  SnapshotFlags snapshot;
  server::NodeOptions member;
  server::FirstRevision first;
};

Result<std::string> show(const SnapshotFlags& flags, const SnapshotSummary& summary) {
  const std::string& format = flags.format;
  const auto number = [](auto value) { return std::to_string(value); };
  if (format == "json") {
    Json out = Json::object().add("revision", summary.revision).add("index", summary.index);
    out.add("records", summary.records).add("leases", summary.leases);
    out.add("bytes", summary.bytes).add("checksum", summary.checksum);
    if (!flags.is_status) return out.line();
    out.add("hash", summary.checksum).add("totalKey", summary.keys).add("history", summary.history);
    return out.add("totalSize", summary.database_bytes).add("version", summary.etcd_version).line();
  }
  if (format == "fields" && flags.is_status) {
    return field("Hash", summary.checksum) + field("Revision", summary.revision) +
           field("Keys", summary.keys) + field("Size", summary.database_bytes) +
           unquoted_field("Version", summary.etcd_version);
  }
  if (format == "table") {
    return draw_table({"HASH", "REVISION", "RECORDS", "LEASES", "SIZE"},
                      {{hex(summary.checksum), number(summary.revision), number(summary.records),
                        number(summary.leases), human_size(summary.bytes)}});
  }
  if (format != "simple") {
    return usage_error("--write-out " + format + " does not go with this command");
  }
  return formatted("revision {}, {} records, {} leases, {} bytes, checksum {}\n", summary.revision,
                   summary.records, summary.leases, summary.bytes, hex(summary.checksum));
}

Error wrong_flag(FlagId flag, const std::string& what) {
  return usage_error(dashed(flag) + ": " + what);
}

Result<server::NodeOptions> member_of(const Arguments& arguments) {
  server::NodeOptions options;
  options.name = arguments.get(kMemberNameFlag);
  options.data_dir = arguments.get(kDataDirFlag);
  if (options.data_dir.empty()) options.data_dir = options.name + ".conclave";
  options.wal_dir = arguments.get(kWalDirFlag);
  options.cluster_token = arguments.get(kInitialClusterTokenFlag);
  const auto urls = parse_urls(arguments.get(kInitialPeerUrlsFlag));
  if (!urls) return wrong_flag(kInitialPeerUrlsFlag, urls.error().message);
  options.peer_urls = url_texts(*urls);
  const auto named = parse_named_urls(arguments.get(kInitialClusterFlag));
  if (!named) return wrong_flag(kInitialClusterFlag, named.error().message);
  if (!setup::set_initial_cluster(options, *named)) {
    return wrong_flag(kInitialClusterFlag, "does not name this member, --name " + options.name +
                                               ", with its --initial-advertise-peer-urls");
  }
  return options;
}

// Like etcdutl, refuses --mark-compacted without a bump, as it marks the revisions below the bump.
Result<std::optional<std::int64_t>> revision_bump_of(const Arguments& arguments) {
  std::optional<std::int64_t> bump;
  if (arguments.has(kBumpRevisionFlag)) bump = arguments.get(kBumpRevisionFlag);
  if (bump.value_or(0) < 0) return wrong_flag(kBumpRevisionFlag, "must not be negative");
  if (arguments.get(kKeepRevisionsFlag) && std::exchange(bump, 0).value_or(0) != 0) {
    return wrong_flag(kKeepRevisionsFlag, "does not go with --bump-revision");
  }
  if (bump == 0 && arguments.get(kMarkCompactedFlag)) {
    return wrong_flag(kMarkCompactedFlag, "does not go with revisions that are kept");
  }
  return bump;
}

SnapshotFlags snapshot_flags(const Arguments& arguments) {
  const std::string& file = arguments.operands.at(0);
  return {.file = file == "-" ? "/dev/stdin" : file,
          .format = arguments.get(kWriteOutFlag),
          .reading = {.skips_hash_check = arguments.get(kSkipHashFlag),
                      .lock_timeout = arguments.get(kTimeoutFlag)}};
}

Result<RestoreFlags> restore_flags(const Arguments& arguments) {
  Result<server::NodeOptions> member = member_of(arguments);
  if (!member) return member.error();
  const auto revision_bump = revision_bump_of(arguments);
  if (!revision_bump) return revision_bump.error();
  RestoreFlags flags{snapshot_flags(arguments), *std::move(member), {.bump = *revision_bump}};
  if (arguments.has(kRestoreTimeFlag)) {
    if (flags.first.bump) {
      return wrong_flag(kRestoreTimeFlag, "does not go with --bump-revision or --keep-revisions");
    }
    const std::int64_t time_s = arguments.get(kRestoreTimeFlag);
    if (Result<void> good = server::check_restore_time(time_s, std::time(nullptr)); !good)
      return wrong_flag(kRestoreTimeFlag, good.error().message + "; use the output of date +%s");
    flags.first.time = std::chrono::system_clock::from_time_t(time_s);
  } else if (!flags.first.bump && flags.member.initial_cluster.size() < 2) {
    // Use the clock only for a single member. Several members would get different revisions.
    flags.first.time = std::chrono::system_clock::now();
  }
  return flags;
}

// Describes how far a pass over a file has come. `total_bytes` is 0 if unknown.
std::string progress_text(std::string_view step, std::uint64_t bytes, std::uint64_t total_bytes) {
  if (total_bytes == 0) return formatted("{} {}", step, human_size(bytes));
  const auto percent = static_cast<std::int64_t>(std::min(bytes, total_bytes) * 100 / total_bytes);
  const std::string bar = Progress{.done = percent, .total = 100}.bar(/*width=*/25);
  return formatted("{} {}{}% of {}", step, bar, percent, human_size(total_bytes));
}

using SnapshotWork = std::function<Result<SnapshotSummary>(const std::string& file,
                                                           const server::ReadOptions& reading)>;

// Runs `work` with a progress bar, and returns its summary as text. On a signal, `work` fails and
// removes its partial output. The process then dies by that signal.
Result<std::string> work_on_snapshot(const SnapshotFlags& flags, const SnapshotWork& work,
                                     std::chrono::milliseconds timeout = StopOnSignal::kPatience) {
  // Tries the format on an empty result first, so that a wrong --write-out fails before the work.
  if (auto shown = show(flags, {}); !shown) return shown;
  // Ignore SIGXFSZ, so that exceeding `ulimit -f` is an ordinary write error, like a full disk.
  (void)std::signal(SIGXFSZ, SIG_IGN);
  const Signals signals(false);
  StopOnSignal stop(signals, timeout);
  TerminalLine bar;
  server::ReadOptions reading = flags.reading;
  reading.stop = stop.token();
  // This is called for every page, so redraw only for a new step or after a while.
  reading.on_progress = [&bar, shown = std::string(), due = Instant()](
                            std::string_view step, std::uint64_t bytes,
                            std::uint64_t total_bytes) mutable {
    if (step == shown && BootClock::now() < due) return;
    shown = step;
    due = BootClock::now() + std::chrono::milliseconds(100);
    bar.show(progress_text(step, bytes, total_bytes));
  };
  const Result<SnapshotSummary> summary = work(flags.file, reading);
  bar.clear();
  const std::optional<int> signal = stop.finish();
  if (summary) {
    for (const std::string& warning : summary->warnings) say("warning: " + printable(warning));
    return show(flags, *summary);
  }
  if (signal) die_by(*signal);
  return summary.error();
}

int run_snapshot_status(const Arguments& arguments) {
  SnapshotFlags flags = snapshot_flags(arguments);
  flags.is_status = true;
  return print(work_on_snapshot(flags, server::inspect_snapshot));
}

int run_snapshot_restore(const Arguments& arguments) {
  const Result<RestoreFlags> flags = restore_flags(arguments);
  if (!flags) return fail(flags.error());
  return print(work_on_snapshot(flags->snapshot, [&](const std::string& file, const auto& reading) {
    return server::restore_snapshot(file, flags->member, flags->first, reading);
  }));
}

int run_snapshot_export(const Arguments& arguments) {
  const std::string target = arguments.get(kToEtcdFlag);
  if (target.empty()) return fail(wrong_flag(kToEtcdFlag, "must name the file to write"));
  bool fills_standard_output = false;
  const auto write_file = [&](const std::string& file,
                              const server::ReadOptions& reading) -> Result<SnapshotSummary> {
    Result<SnapshotFile> out = SnapshotFile::create(target, SnapshotFile::Existing::keep);
    if (!out) return out.error();
    fills_standard_output = out->is_standard_output();
    Result<SnapshotSummary> summary = server::export_snapshot(
        file, [&](std::string_view bytes) { return out->append(bytes); }, reading);
    if (!summary) return summary;
    if (Result<void> sealed = out->append_sha256(); !sealed) return sealed.error();
    if (Result<void> committed = out->commit(); !committed) return committed.error();
    return summary;
  };
  const Result<std::string> text =
      work_on_snapshot(snapshot_flags(arguments), write_file, SnapshotFile::patience_for(target));
  if (!text || !fills_standard_output) return print(text);
  std::fputs(text->c_str(), stderr);
  return 0;
}

constexpr std::string_view kRestoreDetails =
    "Creates the data directory of one member of a new cluster. FILE is a snapshot of conclaved "
    "or of etcd 3.4 to 3.7, or the file member/snap/db of a stopped etcd.\n"
    "\n"
    "Run this once for each member, with the same file. Give it the name and the peer URLs that "
    "you will start that member with. The new cluster has the file's keys, leases, users and "
    "roles. Members of the old cluster cannot join it.\n"
    "\n"
    "Before the new cluster serves, it raises its revision to the present time in microseconds, "
    "and discards the history. So new holders get higher fencing tokens than any old holder had, "
    "and watchers learn that they have missed changes.\n"
    "\n"
    "--keep-revisions keeps the revisions and the history. Use it only if the old cluster "
    "accepted no write after the snapshot, or if none of its clients will use the new cluster.";

constexpr std::string_view kSnapshotStatusDetails =
    "FILE is a snapshot of conclaved or of etcd 3.4 to 3.7, or the file member/snap/db of a "
    "stopped etcd. If FILE is -, the snapshot is read from standard input. A snapshot of etcd "
    "is then copied to $TMPDIR first.\n"
    "\n"
    "With -w json or -w fields, the output has the same fields as in etcdutl 3.7.";

constexpr std::string_view kSnapshotExportDetails =
    "Converts a snapshot of conclaved into a file that etcdutl can restore for etcd 3.4 to 3.7. "
    "The revisions, the hash of the data, the users and the roles stay the same. Leases start "
    "again with their full TTL.\n"
    "\n"
    "The output file must not exist yet, and appears only when it is complete. Use --to-etcd - "
    "to write to standard output. If FILE is -, the snapshot is read from standard input and "
    "copied to $TMPDIR first. The summary that is printed describes FILE.";

constexpr Flag kSkipHashRow{
    kSkipHashFlag,
    {.help = "do not check the SHA-256 at the end of FILE; not needed for etcd's member/snap/db"}};

constexpr Flag kFileLockRow{
    kTimeoutFlag, {.fallback = "2s", .help = "how long to wait for an etcd that has FILE open"}};

constexpr Flag kSnapshotStatusFlags[] = {kSkipHashRow, kFileLockRow};

constexpr Flag kSnapshotExportFlags[] = {
    {kToEtcdFlag, {.help = "the file to write"}}, kSkipHashRow, kFileLockRow};

constexpr Flag kRestoreFlags[] = {
    {kMemberNameFlag, {.fallback = "default", .help = "name of the member"}},
    {kDataDirFlag, {.help = "data directory to create (default: NAME.conclave)"}},
    {kInitialClusterFlag, {.help = "NAME=URL,... of all members (default: only this one)"}},
    {kInitialClusterTokenFlag,
     {.fallback = "conclave-cluster",
      .help = "text from which the cluster's id is made; use a different one for each cluster"}},
    {kInitialPeerUrlsFlag,
     {.fallback = "http://localhost:2380", .help = "peer URLs of this member"}},
    {kRestoreTimeFlag,
     {.help = "not needed; if you give it, give all members the output of one date +%s"}},
    {kBumpRevisionFlag,
     {.help = "begin only this far above the saved revision, although fencing tokens may then "
              "repeat"}},
    {kMarkCompactedFlag, {.help = "has no effect; accepted so that scripts for etcdutl work"}},
    {kKeepRevisionsFlag, {.help = "the same as --bump-revision 0"}},
    {kWalDirFlag, {.help = "directory for the log (default: the data directory)"}},
    {kInitialMemoryMapSizeFlag,
     {.help = "has no effect; accepted so that scripts for etcdutl work"}},
    kSkipHashRow,
    kFileLockRow,
};

constexpr Verb kSnapshotFileVerbs[] = {
    {.name = "snapshot status",
     .operands = "FILE",
     .operand_kinds = {ValueKind::path},
     .summary = "check a saved snapshot, and summarize it",
     .details = kSnapshotStatusDetails,
     .example = "  conclave snapshot status backup.db",
     .flags = kSnapshotStatusFlags,
     .run = run_snapshot_status},
    {.name = "snapshot restore",
     .operands = "FILE",
     .operand_kinds = {ValueKind::path},
     .summary = "make a member of a new cluster from a saved snapshot",
     .details = kRestoreDetails,
     .example = "  conclave snapshot restore backup.db --name a --data-dir /srv/conclave \\\n"
                "    --initial-advertise-peer-urls http://10.0.0.1:2380 \\\n"
                "    --initial-cluster a=http://10.0.0.1:2380,b=http://10.0.0.2:2380",
     .flags = kRestoreFlags,
     .run = run_snapshot_restore},
    {.name = "snapshot export",
     .operands = "FILE",
     .operand_kinds = {ValueKind::path},
     .summary = "convert a saved snapshot to etcd's format",
     .details = kSnapshotExportDetails,
     .example = "  conclave snapshot export backup.db --to-etcd etcd.db",
     .flags = kSnapshotExportFlags,
     .run = run_snapshot_export},
};

}  // namespace

extern constexpr VerbTable kSnapshotFileTable = kSnapshotFileVerbs;

}  // namespace conclave::cli
