#include "conclave/cli/format/printer.h"

#include <algorithm>
#include <utility>

#include "conclave/base/printing.h"
#include "conclave/base/text/base64.h"
#include "conclave/base/text/format.h"
#include "conclave/cli/format/fields.h"
#include "conclave/cli/format/json_text.h"
#include "conclave/cli/format/text.h"

namespace conclave::cli {
namespace {

using namespace etcdserverpb;  // NOLINT: a file of printers of this package's messages

std::string kv_lines(const PrintOptions& options, const mvccpb::KeyValue& kv) {
  const auto line = [&](const std::string& bytes) {
    return (options.hex ? hex_bytes(bytes) : bytes) + "\n";
  };
  return options.value_only ? line(kv.value()) : line(kv.key()) + line(kv.value());
}

std::string kv_fields(const std::string& before, const mvccpb::KeyValue& kv) {
  return field(before + "Key", kv.key()) + field(before + "CreateRevision", kv.create_revision()) +
         field(before + "ModRevision", kv.mod_revision()) +
         field(before + "Version", kv.version()) + field(before + "Value", kv.value()) +
         field(before + "Lease", kv.lease());
}

template <class Reply>
std::string lease_fields(const Reply& reply) {
  return header_fields(reply.header()) + field("ID", reply.id()) + field("TTL", reply.ttl());
}

// In the JSON of a lease, the header's fields stand in the same object as the others.
Json with_lease(Json object, const std::string& name, std::int64_t lease) {
  return std::move(object).add(name, lease).add(name + "_hex", lease_text(lease));
}

}  // namespace

Result<PrintOptions> with_format(std::string_view name, PrintOptions options) {
  if (options.value_only && name != "simple") {
    return Error{Errc::invalid_argument, "--print-value-only goes with --write-out simple only"};
  }
  const std::optional<Format> format = enumerator_named<Format>(name);
  if (!format) {
    return Error{Errc::invalid_argument,
                 "--write-out takes simple, json, fields, table or protobuf, not \"" +
                     std::string(name) + "\""};
  }
  options.format = *format;
  return options;
}

Error unsupported(const PrintOptions& options) {
  if (options.format == Format::table) {
    return {Errc::invalid_argument,
            "--write-out table goes with endpoint, member and snapshot commands and move-leader"};
  }
  const std::string name(enumerator_name(options.format));
  return {Errc::invalid_argument, "--write-out " + name + " does not go with this command"};
}

Result<std::string> encoded(const PrintOptions& options, const google::protobuf::Message& reply) {
  if (options.format == Format::json) return to_json(reply).line();
  if (options.format == Format::protobuf) return reply.SerializeAsString();
  return unsupported(options);
}

Result<std::string> formatted(const PrintOptions& options, const RangeResponse& reply) {
  std::string out;
  if (options.format == Format::simple) {
    if (options.count_only) return std::to_string(reply.count()) + "\n";
    for (const auto& kv : reply.kvs()) out += kv_lines(options, kv);
  } else if (options.format == Format::fields) {
    out = header_fields(reply.header());
    for (const auto& kv : reply.kvs()) out += kv_fields("", kv);
    out += bool_field("More", reply.more()) + field("Count", reply.count());
  } else {
    return encoded(options, reply);
  }
  return out;
}

Result<std::string> formatted(const PrintOptions& options, const PutResponse& reply) {
  if (options.format == Format::simple)
    return "OK\n" + (reply.has_prev_kv() ? kv_lines(options, reply.prev_kv()) : "");
  if (options.format != Format::fields) return encoded(options, reply);
  return header_fields(reply.header()) +
         (reply.has_prev_kv() ? kv_fields("Prev", reply.prev_kv()) : "");
}

Result<std::string> formatted(const PrintOptions& options, const DeleteRangeResponse& reply) {
  if (options.format == Format::simple) {
    std::string out = std::to_string(reply.deleted()) + "\n";
    for (const auto& kv : reply.prev_kvs()) out += kv_lines(options, kv);
    return out;
  }
  if (options.format != Format::fields) return encoded(options, reply);
  std::string out = header_fields(reply.header()) + field("Deleted", reply.deleted());
  for (const auto& kv : reply.prev_kvs()) out += kv_fields("Prev", kv);
  return out;
}

// NOLINTNEXTLINE(misc-no-recursion): as deep as the transaction that was sent
Result<std::string> formatted(const PrintOptions& options, const TxnResponse& reply) {
  const bool is_simple = options.format == Format::simple;
  if (!is_simple && options.format != Format::fields) return encoded(options, reply);
  std::string out = reply.succeeded() ? "SUCCESS\n" : "FAILURE\n";
  if (!is_simple) out = header_fields(reply.header()) + bool_field("Succeeded", reply.succeeded());
  for (const auto& each : reply.responses()) {
    if (is_simple) out += "\n";
    if (each.has_response_range()) out += *formatted(options, each.response_range());
    if (each.has_response_put()) out += *formatted(options, each.response_put());
    if (each.has_response_delete_range()) out += *formatted(options, each.response_delete_range());
    if (each.has_response_txn()) out += *formatted(options, each.response_txn());
  }
  return out;
}

Result<std::string> formatted(const PrintOptions& options, const WatchResponse& reply) {
  if (options.format == Format::table) return unsupported(options);
  if (options.format == Format::json) {
    Json out = Json::object().add("Header", to_json(reply.header()));
    out.add("Events", Json::array(reply.events(), to_json));
    out.add("CompactRevision", reply.compact_revision());
    return out.add("Canceled", reply.canceled()).add("Created", reply.created()).line();
  }
  std::string out = options.format == Format::fields ? header_fields(reply.header()) : "";
  for (const auto& event : reply.events()) {
    const std::string type = event.type() == mvccpb::Event::PUT ? "PUT" : "DELETE";
    if (options.format == Format::simple) {
      out.append(type).append("\n");
      if (event.has_prev_kv()) out += kv_lines(options, event.prev_kv());
      out += kv_lines(options, event.kv());
    } else if (options.format == Format::fields) {
      out += unquoted_field("Type", type);
      if (event.has_prev_kv()) out += kv_fields("Prev", event.prev_kv());
      out += kv_fields("", event.kv());
    } else {
      out += event.SerializeAsString();
    }
  }
  return out;
}

Result<std::string> formatted(const PrintOptions& options, const LeaseGrantResponse& reply) {
  if (options.format == Format::simple) {
    return formatted("lease {} granted with TTL({}s)\n", lease_text(reply.id()), reply.ttl());
  }
  if (options.format == Format::fields) return lease_fields(reply);
  if (options.format != Format::json) return unsupported(options);
  Json out = with_lease(to_json(reply.header()), "ID", reply.id());
  return out.add("TTL", reply.ttl()).add("Error", reply.error()).line();
}

Result<std::string> formatted(const PrintOptions& options, const LeaseRevokeResponse& reply,
                              std::int64_t id) {
  if (options.format == Format::simple) return "lease " + lease_text(id) + " revoked\n";
  if (options.format == Format::fields) return header_fields(reply.header());
  return encoded(options, reply);
}

Result<std::string> formatted(const PrintOptions& options, const LeaseTimeToLiveResponse& reply,
                              bool with_keys) {
  if (options.format == Format::simple) {
    const std::string lease = "lease " + lease_text(reply.id());
    if (reply.grantedttl() == 0 && reply.ttl() == -1) return lease + " already expired\n";
    return formatted("{} granted with TTL({}s), remaining({}s){}", lease, reply.grantedttl(),
                     reply.ttl(),
                     with_keys ? ", attached keys([" + joined(reply.keys(), " ") + "])\n" : "\n");
  }
  if (options.format == Format::fields) {
    return lease_fields(reply) + field("GrantedTTL", reply.grantedttl()) +
           repeated_field("Key", reply.keys());
  }
  if (options.format != Format::json) return unsupported(options);
  Json out = with_lease(to_json(reply.header()), "id", reply.id());
  out.add("ttl", reply.ttl()).add("granted-ttl", reply.grantedttl());
  const auto key_json = [](const std::string& key) { return base64(key); };
  return out.add("keys", reply.keys().empty() ? Json() : Json::array(reply.keys(), key_json))
      .line();
}

Result<std::string> formatted(const PrintOptions& options, const LeaseLeasesResponse& reply) {
  if (options.format == Format::simple) {
    std::string out = formatted("found {} leases\n", reply.leases_size());
    for (const auto& lease : reply.leases()) out += lease_text(lease.id()) + "\n";
    return out;
  }
  if (options.format == Format::fields) {
    std::string out = header_fields(reply.header());
    for (const auto& lease : reply.leases()) out += field("ID", lease.id());
    return out;
  }
  if (options.format != Format::json) return unsupported(options);
  const auto lease = [](const auto& one) { return with_lease(Json::object(), "id", one.id()); };
  return to_json(reply.header()).add("leases", Json::array(reply.leases(), lease)).line();
}

Result<std::string> formatted(const PrintOptions& options, const LeaseKeepAliveResponse& reply) {
  if (options.format == Format::simple) {
    return formatted("lease {} keepalived with TTL({})\n", lease_text(reply.id()), reply.ttl());
  }
  if (options.format == Format::fields) return lease_fields(reply);
  if (options.format != Format::json) return unsupported(options);
  return with_lease(to_json(reply.header()), "ID", reply.id()).add("TTL", reply.ttl()).line();
}

Result<std::string> formatted(const PrintOptions& options, const AlarmResponse& reply) {
  const bool is_simple = options.format == Format::simple;
  if (!is_simple && options.format != Format::fields) return encoded(options, reply);
  std::string out = is_simple ? "" : header_fields(reply.header());
  for (const auto& alarm : reply.alarms()) {
    const std::string& type = AlarmType_Name(alarm.alarm());
    if (is_simple) {
      if (alarm.memberid() != 0) out += formatted("memberID:{} ", alarm.memberid());
      if (alarm.alarm() != NONE) out += "alarm:" + type + " ";
    } else {
      out += field("MemberID", alarm.memberid()) + unquoted_field("AlarmType", type);
    }
    out += "\n";
  }
  return out;
}

}  // namespace conclave::cli
