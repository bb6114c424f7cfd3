#include "conclave/console/reading/hosts.h"

#include "conclave/base/printing.h"
#include "conclave/base/text/format.h"
#include "conclave/cli/format/json_value.h"
#include "conclave/cli/format/table.h"
#include "conclave/cli/format/text.h"
#include "conclave/cli/status/silence_text.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/console/reading/status.h"

namespace conclave::cli {
namespace {

using HostProblems = std::vector<const console::Finding*>;

// Returns the name of a service, election or rollout, or "cluster" if `name` is empty.
std::string item_of(const std::string& name) {
  return name.empty() ? "cluster" : printable(name);
}

Json host_json(const KnownHost& host, const HostProblems& problems) {
  const auto record_json = [](const HostRecord& one) {
    Json out = Json::object()
                   .add("kind", enumerator_name(one.kind))
                   .add("name", one.item)
                   .add("id", one.id);
    return std::move(out).add("state", one.state).add("version", one.version);
  };
  Json out = Json::object().add("name", host.name).add("aliases", Json::array(host.aliases));
  out.add("runs", Json::array(host.records, record_json));
  return std::move(out).add("problems",
                            Json::array(problems, [](auto* one) { return finding_json(*one); }));
}

std::vector<std::string> host_row(const KnownHost& host, const HostProblems& problems) {
  std::vector<std::string> runs, versions, kinds;
  for (const HostRecord& one : host.records) {
    runs.push_back(item_of(one.item) + (one.state.empty() ? "" : " " + one.state));
    if (!one.version.empty()) versions.push_back(item_of(one.item) + " " + one.version);
  }
  for (const console::Finding* one : problems)
    kinds.push_back(item_of(one->name) + " " + one->kind);
  return {printable(host.name), printable(host.aliases.empty() ? "" : host.aliases.front()),
          printable(joined(runs, ", ")), printable(joined(versions, ", ")), joined(kinds, ", ")};
}

std::string host_text(const KnownHost& host, const HostProblems& problems) {
  Rows rows;
  for (const HostRecord& one : host.records) {
    rows.push_back({std::string(enumerator_name(one.kind)), printable(one.item), printable(one.id),
                    printable(one.state), printable(one.version)});
  }
  const std::string also = host.aliases.empty() ? "" : ", also " + joined(host.aliases, ", ");
  std::string text = printable(host.name + also) + "\n" + aligned(rows, "  ");
  for (const console::Finding* one : problems)
    text += printable(formatted("! {} {}", subject_of(*one), one->text)) + "\n";
  return text;
}

int run_hosts(const Arguments& arguments) {
  const Result<bool> json = wants_json(arguments, "hosts");
  if (!json) return fail(json.error());
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  const auto read = console::read_status(*client, {});
  if (!read) return fail(read.error());
  const console::Model& model = **read;
  if (const auto& error = model.error()) return fail(of_store(*error));
  if (!model.permissions.reads_everything())
    say("this user may read only some keys, so hosts may be missing");
  const std::vector<KnownHost> hosts = console::hosts_of(model);
  if (!arguments.operands.empty()) {
    const Result<const KnownHost*> host = find_host(hosts, arguments.operands.front());
    if (!host) return fail(of_store(host.error()));
    const HostProblems problems = console::problems_of(model, {**host}).front();
    return print(*json ? host_json(**host, problems).line() : host_text(**host, problems));
  }
  const std::vector<HostProblems> problems = console::problems_of(model, hosts);
  Json all = Json::array();
  Rows rows{{"HOST", "ADDRESS", "RUNS", "VERSIONS", "PROBLEMS"}};
  for (std::size_t i = 0; i < hosts.size(); ++i)
    *json ? all.push(host_json(hosts[i], problems[i]))
          : rows.push_back(host_row(hosts[i], problems[i]));
  return print(*json ? Json::object().add("hosts", all).line() : aligned(rows));
}

constexpr Verb kHostsRows[] = {
    {.name = "hosts",
     .operands = "[HOST]",
     .operand_kinds = {ValueKind::word},
     .summary = "list the hosts, with what runs on each, its versions and its problems",
     .details = "Lists the hosts of the members, candidates, instances and rollouts that you may "
                "read. Give a host's name or one of its addresses to see that host in full.",
     .example = "  conclave hosts\n"
                "  conclave hosts 10.0.0.7 -w json",
     .run = run_hosts},
};

}  // namespace

extern constexpr VerbTable kHostsTable = kHostsRows;

}  // namespace conclave::cli
