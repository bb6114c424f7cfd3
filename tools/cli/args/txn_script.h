#pragma once

#include <istream>
#include <ostream>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/api/rpc.pb.h"
#include "conclave/base/result.h"

namespace conclave::cli {

// Splits a line into words as etcdctl does: at blanks, except within quotes. Within double quotes
// the escapes \n \t \r \\ \" \xNN are replaced. Errors: invalid_argument: a quote is not closed, or
// an escape is unknown.
Result<std::vector<std::string>> split_words(std::string_view line);

// `value("key") = "text"`, `version("key") > "0"`; targets value (val), version (ver), create (c),
// mod (m) and lease; relations = != < >.
Result<etcdserverpb::Compare> parse_compare(std::string_view line);

// `put KEY VALUE`, `get KEY [END]`, `del KEY [END]`, each with the flags of the command of that
// name.
Result<etcdserverpb::RequestOp> parse_operation(std::string_view line);

// Reads a transaction: compares, an empty line, the operations for success, an empty line, the
// operations for failure, an empty line. If `prompts` is given, writes to it what to enter next.
// Errors: invalid_argument, naming the line that is wrong, or saying that the input ends before the
// last empty line.
Result<etcdserverpb::TxnRequest> read_txn(std::istream& input, std::ostream* prompts);

}  // namespace conclave::cli
