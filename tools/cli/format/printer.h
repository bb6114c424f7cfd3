#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "conclave/api/rpc.pb.h"
#include "conclave/base/result.h"
#include "conclave/base/text/format.h"

namespace conclave::cli {

// The formats of --write-out.
enum class Format : std::uint8_t { simple, json, fields, table, protobuf };

struct PrintOptions {
  Format format = Format::simple;
  bool hex = false;         // keys and values as \xNN (simple)
  bool value_only = false;  // of a read: only the values (simple)
  bool count_only = false;  // of a read: only the count was asked for
};

// Returns `options` with the format of this name. Errors: invalid_argument: there is no such
// format, or it does not go with the other options.
Result<PrintOptions> with_format(std::string_view name, PrintOptions options);

using conclave::formatted;  // The overloads below would hide it.

// The overloads of formatted() convert the store's replies to text, byte for byte as etcdctl 3.4
// prints them, with the line ends. Where etcdctl prints less (a changed member as fields or table,
// the bytes in use of an endpoint, a snapshot's size and hash), this text has more. In JSON, each
// id that a command takes follows etcdctl's number once more as `<name>_hex`, a text, because many
// readers round large numbers.
//
// Those for keys, leases and alarms are here; cluster_text.h and account_text.h have the others.
//
// Pure: the caller prints the text. Errors: invalid_argument: the format cannot show this reply.
// The table format shows only endpoints, members, snapshots and moves of the leader.
Result<std::string> formatted(const PrintOptions& options,
                              const etcdserverpb::RangeResponse& reply);
Result<std::string> formatted(const PrintOptions& options, const etcdserverpb::PutResponse& reply);
Result<std::string> formatted(const PrintOptions& options,
                              const etcdserverpb::DeleteRangeResponse& reply);
Result<std::string> formatted(const PrintOptions& options, const etcdserverpb::TxnResponse& reply);
Result<std::string> formatted(const PrintOptions& options,
                              const etcdserverpb::WatchResponse& reply);
Result<std::string> formatted(const PrintOptions& options,
                              const etcdserverpb::LeaseGrantResponse& reply);
// `id`: of the lease; the reply does not contain it.
Result<std::string> formatted(const PrintOptions& options,
                              const etcdserverpb::LeaseRevokeResponse& reply, std::int64_t id);
Result<std::string> formatted(const PrintOptions& options,
                              const etcdserverpb::LeaseTimeToLiveResponse& reply, bool with_keys);
Result<std::string> formatted(const PrintOptions& options,
                              const etcdserverpb::LeaseLeasesResponse& reply);
Result<std::string> formatted(const PrintOptions& options,
                              const etcdserverpb::LeaseKeepAliveResponse& reply);
Result<std::string> formatted(const PrintOptions& options,
                              const etcdserverpb::AlarmResponse& reply);

// The whole reply as JSON or protobuf. In the other formats it is unsupported().
Result<std::string> encoded(const PrintOptions& options, const google::protobuf::Message& reply);
// The error for a format that cannot show a reply.
Error unsupported(const PrintOptions& options);

}  // namespace conclave::cli
