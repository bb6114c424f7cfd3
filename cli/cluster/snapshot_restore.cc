#include <string>
#include <utility>
#include <vector>

#include "conclave/base/bytes.h"
#include "conclave/base/text/url.h"
#include "conclave/cli/format/json_value.h"
#include "conclave/cli/format/table.h"
#include "conclave/cli/format/text.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/cli/verbs/verb_table.h"
#include "conclave/node/restore.h"

namespace conclave::cli {
namespace {

using server::SnapshotSummary;

Result<std::string> show(const Arguments& arguments, const SnapshotSummary& summary) {
  const std::string format = arguments.text("write-out");
  const auto number = [](auto value) { return std::to_string(value); };
  if (format == "json") {
    Json out = Json::object().add("revision", summary.revision).add("index", summary.index);
    out.add("records", summary.records).add("leases", summary.leases);
    return out.add("bytes", summary.bytes).add("checksum", summary.checksum).line();
  }
  if (format == "table") {
    return draw_table({"HASH", "REVISION", "RECORDS", "LEASES", "SIZE"},
                      {{hex(summary.checksum), number(summary.revision), number(summary.records),
                        number(summary.leases), human_size(summary.bytes)}});
  }
  if (format != "simple") {
    return Error{Errc::invalid_argument,
                 "--write-out " + format + " does not go with this command"};
  }
  return "revision " + number(summary.revision) + ", " + number(summary.records) + " records, " +
         number(summary.leases) + " leases, " + number(summary.bytes) + " bytes, checksum " +
         hex(summary.checksum) + "\n";
}

std::vector<std::string> texts(const std::vector<Url>& urls) {
  std::vector<std::string> result;
  for (const Url& url : urls) result.push_back(url.text());
  return result;
}

Error wrong_flag(const std::string& flag, const std::string& what) {
  return {Errc::invalid_argument, "--" + flag + ": " + what};
}

Result<server::NodeOptions> member_of(const Arguments& arguments) {
  server::NodeOptions options;
  options.name = arguments.text("name");
  options.data_dir = arguments.text("data-dir");
  if (options.data_dir.empty()) options.data_dir = options.name + ".conclave";
  options.cluster_token = arguments.text("initial-cluster-token");
  const auto urls = parse_urls(arguments.text("initial-advertise-peer-urls"));
  if (!urls) return wrong_flag("initial-advertise-peer-urls", urls.error().message);
  options.peer_urls = texts(*urls);
  const auto named = parse_named_urls(arguments.text("initial-cluster"));
  if (!named) return wrong_flag("initial-cluster", named.error().message);
  bool names_this_one = named->empty();
  for (const NamedUrls& each : *named) {
    options.initial_cluster.push_back({each.name, texts(each.urls)});
    names_this_one =
        names_this_one || (each.name == options.name && texts(each.urls) == options.peer_urls);
  }
  if (!names_this_one) {
    return wrong_flag("initial-cluster", "does not name this member, --name " + options.name +
                                             ", with its --initial-advertise-peer-urls");
  }
  return options;
}

// Refuses --mark-compacted without a bump, as etcdutl does: it marks the revisions below the bump.
Result<std::int64_t> revision_bump_of(const Arguments& arguments) {
  const std::int64_t bump = arguments.number("bump-revision");
  if (bump < 0) return wrong_flag("bump-revision", "must not be negative");
  const bool keeps = arguments.is_set("keep-revisions");
  if (keeps && arguments.has("bump-revision") && bump != 0) {
    return wrong_flag("keep-revisions", "does not go with --bump-revision");
  }
  if ((keeps || bump == 0) && arguments.is_set("mark-compacted")) {
    return wrong_flag("mark-compacted", "does not go with revisions that are kept");
  }
  return keeps ? 0 : bump;
}

// The file is read once from its beginning to its end, so it may be a pipe.
std::string snapshot_operand(const Arguments& arguments) {
  const std::string& file = arguments.operands.at(0);
  return file == "-" ? "/dev/stdin" : file;
}

}  // namespace

int run_snapshot_status(const Invocation& invocation) {
  const auto summary = server::inspect_snapshot(snapshot_operand(invocation.arguments));
  if (!summary) return fail(summary.error());
  return print(show(invocation.arguments, *summary));
}

int run_snapshot_restore(const Invocation& invocation) {
  const Arguments& arguments = invocation.arguments;
  const auto options = member_of(arguments);
  if (!options) return fail(options.error());
  const auto revision_bump = revision_bump_of(arguments);
  if (!revision_bump) return fail(revision_bump.error());
  // Tries the format on an empty result first, so that a wrong --write-out fails before the work.
  if (const auto shown = show(arguments, {}); !shown) return fail(shown.error());
  const auto summary =
      server::restore_snapshot(snapshot_operand(arguments), *options, *revision_bump);
  if (!summary) return fail(summary.error());
  return print(show(arguments, *summary));
}

}  // namespace conclave::cli
