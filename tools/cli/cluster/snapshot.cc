#include <csignal>
#include <cstdint>
#include <cstdio>
#include <optional>
#include <stop_token>
#include <string_view>
#include <utility>

#include "conclave/base/text/format.h"
#include "conclave/cli/cluster/endpoints.h"
#include "conclave/cli/cluster/snapshot_file.h"
#include "conclave/runner/supervisor/signals.h"

namespace conclave::cli {
namespace {

Result<void> receive(RawStream& stream, const CallOptions& options, SnapshotFile& file) {
  etcdserverpb::SnapshotResponse message;
  const auto broken_off = [&](Error error) {
    // Not every server says how much remains.
    const std::uint64_t rest = message.remaining_bytes();
    error.message =
        formatted("the snapshot broke off after {}{} bytes: {}", file.size(),
                  rest == 0 ? "" : formatted(" of {}", file.size() + rest), error.message);
    return error;
  };
  for (;;) {
    // Check for a stop here. next() checks only while it waits, which a slow disk can prevent.
    if (options.stop.stop_requested()) return Error{Errc::cancelled, "interrupted"};
    const auto bytes = stream.next(options.stop, options.timeout);
    if (!bytes) {
      Error error = of_store(bytes.error());
      // The timeout applies to each chunk, not to the whole call. If it expires, the server has
      // stopped responding.
      if (error.code == Errc::timed_out) {
        error = {Errc::unavailable, "the cluster has not answered within --command-timeout"};
      }
      return file.size() == 0 ? error : broken_off(std::move(error));
    }
    if (!*bytes) break;
    if (!message.ParseFromString(**bytes)) {
      return broken_off({Errc::refused, "the reply cannot be read"});
    }
    if (auto appended = file.append(message.blob()); !appended) return appended;
  }
  if (file.size() == 0) return Error{Errc::refused, "the server sent an empty snapshot"};
  if (message.remaining_bytes() != 0) {
    return broken_off({Errc::refused, "the server has ended the stream"});
  }
  return {};
}

Result<void> download(Client& client, const std::string& endpoint, const CallOptions& options,
                      SnapshotFile& file) {
  auto stream = RawClient(client).open_at(endpoint, "/etcdserverpb.Maintenance/Snapshot", options);
  if (!stream) return stream.error();
  stream->send(etcdserverpb::SnapshotRequest().SerializeAsString());
  stream->finish_sending();
  return receive(*stream, options, file);
}

// Whether to try another member, because this member was unreachable and nothing is written yet.
bool may_ask_another(const Error& error, const SnapshotFile& file) {
  return file.size() == 0 && (error.code == Errc::unavailable || error.code == Errc::timed_out);
}

// Returns the endpoint that has sent the snapshot. A single endpoint is used even without a quorum,
// as it may be the last surviving member. With several endpoints, the member must pass a
// linearizable read, which proves that it has every acknowledged write.
Result<std::string> download_from_any(Client& client, std::vector<std::string> endpoints,
                                      const CallOptions& options, SnapshotFile& file) {
  const std::size_t given = endpoints.size();
  Error no_quorum{Errc::unavailable, "no endpoint is given"};
  std::optional<Error> failure;
  for (std::size_t i = 0; i < endpoints.size(); ++i) {
    const std::string endpoint = endpoints[i];
    if (given > 1) {
      inspect::MemberLink link(client, {endpoint}, options);
      if (const auto read = read_linearizably(link); !read) {
        no_quorum = read.error();
        continue;
      }
      // Try a stalled member last. It may still be able to send a snapshot.
      if (i < given && !check_not_stalled(link)) {
        endpoints.push_back(endpoint);
        continue;
      }
    }
    const Result<void> downloaded = download(client, endpoint, options, file);
    if (downloaded) return endpoint;
    failure = downloaded.error();
    if (!may_ask_another(*failure, file)) break;
  }
  if (failure) return *failure;
  no_quorum.message = "no endpoint is in contact with a majority (" + no_quorum.message +
                      "); to save what one member has, name it alone with --endpoints";
  return no_quorum;
}

struct Saved {
  SavedSnapshot snapshot;
  bool fills_standard_output = false;
};

Result<Saved> save(const std::string& path, const ClientOptions& store, std::stop_token stop) {
  auto client = Client::connect(store);
  if (!client) return client.error();
  // Ignore SIGXFSZ, so that exceeding `ulimit -f` is an ordinary write error, like a full disk.
  (void)std::signal(SIGXFSZ, SIG_IGN);
  auto file = SnapshotFile::create(path);
  if (!file) return file.error();
  const CallOptions options{store.request_timeout, std::move(stop)};
  const auto endpoint = download_from_any(*client, store.endpoints, options, *file);
  if (!endpoint) return endpoint.error();
  const bool fills_standard_output = file->is_standard_output();
  const auto aside = file->set_other_history_aside(options.stop);
  if (!aside) return aside.error();
  if (!aside->empty()) say("the former snapshot is of another history, and is kept as " + *aside);
  if (auto committed = file->commit(); !committed) return committed.error();
  return Saved{
      {.path = path, .endpoint = *endpoint, .size = file->size(), .sha256 = file->sha256()},
      fills_standard_output};
}

int run_snapshot_save(const Arguments& arguments) {
  const auto options = print_options(arguments);
  if (!options) return fail(options.error());
  // Tries the format on an empty result first, so that a wrong --write-out fails before the work.
  if (const auto shown = formatted(*options, SavedSnapshot()); !shown) return fail(shown.error());
  // Get the options before blocking signals, so that Ctrl-C ends a password prompt at once.
  const Result<ClientOptions> store = client_options(arguments);
  if (!store) return fail(store.error());
  const std::string& path = arguments.operands.at(0);
  // On a signal, save() fails and removes its partial file. The process then dies by that signal.
  const Signals signals(false);
  StopOnSignal stop(signals, SnapshotFile::patience_for(path));
  const auto saved = save(path, *store, stop.token());
  if (const std::optional<int> signal = stop.finish(); signal && !saved) die_by(*signal);
  if (!saved) return fail(saved.error());
  const auto text = formatted(*options, saved->snapshot);
  if (!saved->fills_standard_output) return print(text);
  std::fputs(text->c_str(), stderr);
  return 0;
}

constexpr std::string_view kSnapshotDetails =
    "Saves one member's copy of the store, in the format of that member's server. If you give "
    "several endpoints, the first one that is in contact with a majority is used, so that no "
    "acknowledged write is missing. A member that is stalled, or sends nothing, is passed over. If "
    "you give one endpoint, that member is saved even if the "
    "cluster has no majority.\n"
    "\n"
    "The snapshot is written to FILE.part, and renamed to FILE when it is complete and on disk. "
    "A former FILE from before a wipe or a restore is kept as FILE.history_N_revision_N. "
    "If FILE is a symbolic link, its target is replaced. A FIFO or a device is written to "
    "directly. If FILE is -, the snapshot goes to standard output, and the summary goes to "
    "stderr.";

constexpr Verb kSnapshotSaveVerbs[] = {
    {.name = "snapshot save",
     .operands = "FILE",
     .operand_kinds = {ValueKind::path},
     .summary = "save the store to a file",
     .details = kSnapshotDetails,
     .example = "  conclave snapshot save backup.db\n"
                "  conclave snapshot save - | gzip > backup-$(date +%s).db.gz",
     .run = run_snapshot_save},
};

}  // namespace

extern constexpr VerbTable kSnapshotSaveTable = kSnapshotSaveVerbs;

}  // namespace conclave::cli
