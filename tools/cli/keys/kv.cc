#include <algorithm>
#include <iostream>
#include <string>
#include <string_view>

#include "conclave/base/text/format.h"
#include "conclave/cli/args/requests.h"
#include "conclave/cli/args/txn_script.h"
#include "conclave/cli/verbs/api_calls.h"
#include "conclave/cli/verbs/recipe_permissions.h"

namespace conclave::cli {
namespace {

constexpr BooleanFlag kTxnInteractiveFlag{"interactive"};
constexpr BooleanFlag kPhysicalFlag{"physical"};

int run_put(const Arguments& arguments) {
  return call_and_print<api::PutCall>(arguments, put_request(arguments, all_of_standard_input));
}

int run_get(const Arguments& arguments) {
  return call_and_print<api::RangeCall>(arguments, range_request(arguments));
}

int run_del(const Arguments& arguments) {
  return call_and_print<api::DeleteRangeCall>(arguments, delete_request(arguments));
}

int run_txn(const Arguments& arguments) {
  std::ostream* const prompts = arguments.get(kTxnInteractiveFlag) ? &std::cout : nullptr;
  const auto request = read_txn(std::cin, prompts);
  if (!request) return fail(request.error());
  return print_response(arguments, [&](Client& client, const PrintOptions& options) {
    const auto reply = call<api::TxnCall>(client, *request);
    return reply ? formatted(options, *reply)
                 : with_needed_permissions(*request, arguments.get(kNamespaceFlag), reply.error());
  });
}

int run_compaction(const Arguments& arguments) {
  const std::string& text = arguments.operands.at(0);
  const auto revision = parse_number(text);
  if (!revision) {
    return fail(usage_error("REVISION is a whole number, not \"" + text + "\""));
  }
  etcdserverpb::CompactionRequest request;
  request.set_revision(*revision);
  request.set_physical(arguments.get(kPhysicalFlag));
  return print_response(arguments, [&](Client& client, const PrintOptions&) -> Result<std::string> {
    if (const auto reply = call<api::CompactCall>(client, request); !reply) return reply.error();
    return formatted("compacted revision {}\n", *revision);
  });
}

constexpr Flag kTxnFlags[] = {
    {kTxnInteractiveFlag, {.letter = 'i', .help = "print what to enter next"}}};

constexpr Flag kCompactionFlags[] = {
    {kPhysicalFlag, {.help = "return only when the space is free again"}}};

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

VerbTable kv_and_txn_verbs() {
  // put, get and del are described in requests.cc, because transaction scripts use their flags too.
  const auto row = [](std::string_view name, int (*run)(const Arguments&)) {
    Verb verb = *std::ranges::find(kv_verbs(), name, &Verb::name);
    verb.run = run;
    return verb;
  };
  static const Verb verbs[] = {row("put", run_put), row("get", run_get), row("del", run_del),
                               kTxnVerb};
  return verbs;
}

extern constexpr VerbTable kCompactionTable = kCompactionVerbs;

}  // namespace conclave::cli
