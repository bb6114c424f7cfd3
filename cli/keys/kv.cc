#include <algorithm>
#include <iostream>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "conclave/cli/args/requests.h"
#include "conclave/cli/args/txn_script.h"
#include "conclave/cli/verbs/context.h"

namespace conclave::cli {
namespace {

// Connects and makes one call; `show` turns the reply into text.
template <class Reply, class Request, class Show>
int call_and_print(const Arguments& arguments, const char* method, const Result<Request>& request,
                   CallKind kind, Show show) {
  if (!request) return fail(request.error());
  auto printer = printer_of(arguments);
  if (!printer) return fail(printer.error());
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  auto reply = call<Reply>(*client, arguments, method, *request, kind);
  if (!reply) return fail(reply.error());
  return print(show(**printer, *reply));
}

bool writes(const etcdserverpb::TxnRequest& request) {
  for (const auto* branch : {&request.success(), &request.failure()}) {
    for (const auto& operation : *branch) {
      if (!operation.has_request_range()) return true;
    }
  }
  return false;
}

int run_put(const Arguments& arguments) {
  return call_and_print<etcdserverpb::PutResponse>(
      arguments, "/etcdserverpb.KV/Put", put_request(arguments, all_of_standard_input),
      CallKind::write,
      [](const Printer& printer, const auto& reply) { return printer.put(reply); });
}

int run_get(const Arguments& arguments) {
  return call_and_print<etcdserverpb::RangeResponse>(
      arguments, "/etcdserverpb.KV/Range", range_request(arguments), CallKind::read,
      [](const Printer& printer, const auto& reply) { return printer.get(reply); });
}

int run_del(const Arguments& arguments) {
  return call_and_print<etcdserverpb::DeleteRangeResponse>(
      arguments, "/etcdserverpb.KV/DeleteRange", delete_request(arguments), CallKind::write,
      [](const Printer& printer, const auto& reply) { return printer.del(reply); });
}

int run_txn(const Arguments& arguments) {
  const bool interactive = arguments.is_set("interactive");
  const auto request = read_txn(std::cin, interactive ? &std::cout : nullptr);
  return call_and_print<etcdserverpb::TxnResponse>(
      arguments, "/etcdserverpb.KV/Txn", request,
      request && writes(*request) ? CallKind::write : CallKind::read,
      [](const Printer& printer, const auto& reply) { return printer.txn(reply); });
}

int run_compaction(const Arguments& arguments) {
  const std::string& text = arguments.operands.at(0);
  const auto revision = parse_number(text);
  if (!revision) {
    return fail(usage_error("REVISION is a whole number, not \"" + text + "\""));
  }
  etcdserverpb::CompactionRequest request;
  request.set_revision(*revision);
  request.set_physical(arguments.is_set("physical"));
  return call_and_print<etcdserverpb::CompactionResponse>(
      arguments, "/etcdserverpb.KV/Compact", Result<etcdserverpb::CompactionRequest>(request),
      CallKind::write, [&](const Printer&, const auto&) {
        return Result<std::string>("compacted revision " + std::to_string(*revision) + "\n");
      });
}

constexpr Flag kTxnFlags[] = {
    {.name = "interactive", .letter = 'i', .help = "print what to enter next"}};

constexpr Flag kCompactionFlags[] = {
    {.name = "physical", .help = "return only when the space is free again"}};

constexpr std::string_view kTxnDetails =
    "Reads three blocks from standard input: the conditions, the operations to run if all "
    "conditions are true, and the operations to run otherwise. End each block with an empty "
    "line, even if the block is empty. Input that ends before the third empty line is refused.\n"
    "  conditions:  value|version|create|mod|lease(\"KEY\") =|!=|<|> \"VALUE\"\n"
    "  operations:  put, get and del, as on the command line";

constexpr Verb kTxnVerb{
    .name = "txn",
    .summary = "carry out several operations at once, under conditions",
    .details = kTxnDetails,
    .example =
        "  printf 'version(\"job\") = \"0\"\\n\\nput job mine\\n\\nget job\\n\\n' | conclave txn",
    .flags = kTxnFlags,
    .run = run_txn};

constexpr Verb kCompactionVerbs[] = {
    {.name = "compaction",
     .operands = "REVISION",
     .operand_kinds = {ValueKind::word},
     .summary = "delete the history before a revision",
     .example = "  conclave compaction 1000",
     .flags = kCompactionFlags,
     .run = run_compaction},
};

}  // namespace

std::span<const Verb> kv_and_txn_verbs() {
  // These rows stand beside the requests, since the lines of a transaction have the same flags.
  const auto row = [](std::string_view name, int (*run)(const Arguments&)) {
    Verb verb = *std::ranges::find(kv_verbs(), name, &Verb::name);
    verb.run = run;
    return verb;
  };
  static const Verb verbs[] = {row("put", run_put), row("get", run_get), row("del", run_del),
                               kTxnVerb};
  return verbs;
}

std::span<const Verb> compaction_verbs() {
  return kCompactionVerbs;
}

}  // namespace conclave::cli
