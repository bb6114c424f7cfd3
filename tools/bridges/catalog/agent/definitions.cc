#include "conclave/catalog/agent/definitions.h"

#include <algorithm>
#include <cctype>
#include <chrono>
#include <tuple>
#include <utility>

#include <nlohmann/json.hpp>

#include "conclave/base/printing.h"
#include "conclave/base/text/base64.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/letter_case.h"
#include "conclave/base/text/utf8.h"
#include "conclave/catalog/query.h"

namespace conclave::catalog {
namespace {

using namespace std::chrono_literals;
using Value = nlohmann::json;

// Limits the nesting, because copying and printing a JSON value are recursive.
constexpr int kDepthMax = 16;
constexpr std::size_t kIdBytesMax = 200;
constexpr std::int64_t kWeightMax = 256;
constexpr Duration kTimeMax = 8760h;
// The next three values are Consul's. As in Consul, shorter times are raised, not refused.
constexpr Duration kIntervalMin = 1s;
constexpr Duration kDeregistrationMin = 1min;
constexpr Duration kDefaultTimeout = 10s;
// A check holds a thread while it runs.
constexpr Duration kTimeoutMax = 5min;

std::string text_of(const Value& value) {
  return value.dump(-1, ' ', false, Value::error_handler_t::replace);
}

Result<Value> parse_object(std::string_view text, int depth_max) {
  bool is_too_deep = false;
  const auto limit_depth = [&](int depth, Value::parse_event_t, Value&) {
    is_too_deep = is_too_deep || depth > depth_max;
    return !is_too_deep;
  };
  Value value = Value::parse(text, limit_depth, /*allow_exceptions=*/false);
  if (is_too_deep) return Error{Errc::invalid_argument, "the body is nested too deeply"};
  if (!value.is_object()) return Error{Errc::invalid_argument, "the body is no JSON object"};
  return value;
}

bool is_blank(const Value& value) {
  if (value.is_structured()) return std::all_of(value.begin(), value.end(), is_blank);
  // NOLINTNEXTLINE(readability-container-size-empty): empty() is false for every JSON string
  return value.is_null() || value == "" || value == false || value == 0;
}

// Reads the fields of one JSON object. It continues after errors, and stores the first in `fault`.
class FieldReader {
 public:
  // `path` is empty, or ends with a dot. `object` must outlive the reader.
  FieldReader(const Value& object, std::string path, std::optional<Error>& fault)
      : path_(std::move(path)), fault_(fault) {
    if (!object.is_object()) {
      if (!object.is_null()) refuse("", "must be an object");
      return;
    }
    for (auto field = object.begin(); field != object.end(); ++field) {
      if (!field->is_null()) unread_[folded(field.key())] = {field.key(), &*field};
    }
  }

  void refuse(std::string_view name, const std::string& why) {
    std::string field = path_ + std::string(name);
    if (name.empty() && !field.empty()) field.pop_back();
    if (!fault_) fault_ = Error{Errc::invalid_argument, field + ": " + why};
  }
  // Refuses the field unless it equals `word`, or is an empty value of any JSON type.
  void allow_only(std::string_view name, const char* word, const std::string& why) {
    if (const Value& value = take(name); !is_blank(value) && value != word) refuse(name, why);
  }
  // Refuses any unread field that is not empty. Call this after reading the supported fields.
  void refuse_rest() {
    for (const char* ignored :
         {"Locality", "Token", "SocketPath", "Shell", "CreateIndex", "ModifyIndex"})
      take(ignored);
    for (const char* scope : {"Namespace", "Partition"})
      allow_only(scope, "default", "the only one is default");
    for (const auto& [key, field] : unread_) {
      if (is_blank(*field.second)) continue;
      const bool is_command = key == "args" || key == "scriptargs" || key == "script";
      refuse(field.first,
             is_command ? "this agent runs no commands" : "no such field is supported");
    }
  }

  // Removes and returns the field, or returns JSON's null if the field is absent.
  const Value& take(std::string_view name) {
    static const Value absent;
    const auto found = unread_.extract(folded(name));
    return found ? *found.mapped().second : absent;
  }
  FieldReader object(std::string_view name, const Value& value) {
    return {value, path_ + std::string(name) + ".", fault_};
  }
  std::string text(std::string_view name) { return as_text(name, take(name)); }
  std::string as_text(std::string_view name, const Value& value) {
    if (value.is_string()) return value.get<std::string>();
    if (!value.is_null()) refuse(name, "must be a string");
    return {};
  }
  std::string id(std::string_view name) {
    std::string found = text(name);
    if (found.size() > kIdBytesMax || std::ranges::any_of(found, is_ascii_control)) {
      refuse(name, formatted("may have {} bytes, and no control character", kIdBytesMax));
    }
    return found;
  }
  bool flag(std::string_view name) {
    const Value& value = take(name);
    if (!value.is_null() && !value.is_boolean()) refuse(name, "must be true or false");
    return value == true;
  }
  std::int64_t number(std::string_view name, std::uint64_t max) {
    const Value& value = take(name);
    if (value.is_number_unsigned() && value.get<std::uint64_t>() <= max) return value;
    if (!value.is_null()) refuse(name, formatted("must be a number from 0 to {}", max));
    return 0;
  }
  // Returns the field as a duration, or 0 if the field is absent.
  Duration time(std::string_view name) {
    const Value& value = take(name);
    std::optional<double> seconds;
    if (value.is_null()) seconds = 0;
    if (value.is_number()) seconds = value.get<double>() / 1e9;
    if (value.is_string()) seconds = seconds_in(value.get<std::string>());
    const std::chrono::duration<double> length(seconds.value_or(-1));
    if (length >= 0s && length < Duration::max())
      return std::min(std::chrono::ceil<Duration>(length), kTimeMax);
    refuse(name, "must be a time such as 10s");
    return {};
  }
  std::optional<CheckStatus> status(std::string_view name) {
    const std::string word = text(name);
    const std::optional<CheckStatus> found = enumerator_named<CheckStatus>(word);
    if (!found && !word.empty()) refuse(name, "must be passing, warning or critical");
    return found;
  }
  // Returns the list or object, or an empty object if the field is absent or has another type.
  const Value& collection(std::string_view name, Value::value_t type) {
    static const Value empty = Value::object();
    const Value& value = take(name);
    if (value.type() == type) return value;
    if (!value.is_null() && !(value.is_structured() && value.empty())) {
      refuse(name, type == Value::value_t::array ? "must be a list" : "must be an object");
    }
    return empty;
  }

 private:
  static std::string folded(std::string_view name) {
    std::string key = lower_cased(name);
    std::erase(key, '_');
    return key;
  }

  std::string path_;
  std::optional<Error>& fault_;
  std::map<std::string, std::pair<std::string, const Value*>> unread_;  // with the name as sent
};

void read_request(FieldReader& fields, ProbeTarget& target) {
  // Accept 3xx and 429: Consul follows redirects, and keeps an overloaded instance in DNS.
  target.statuses = {{200, fields.flag("DisableRedirects") ? 299 : 399}, {429, 429}};
  target.body = fields.text("Body");
  if (const std::string method = fields.text("Method"); !method.empty()) target.method = method;
  for (char& c : target.method) c = static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
  if (target.method.find_first_not_of("ABCDEFGHIJKLMNOPQRSTUVWXYZ") != std::string::npos) {
    fields.refuse("Method", "must be a word, such as GET");
  }
  for (const auto& header : fields.collection("Header", Value::value_t::object).items()) {
    // A string iterates as a list of itself.
    for (const Value& value : header.value()) {
      const Result<void> added =
          target.add_header(header.key() + ": " + fields.as_text("Header", value));
      if (!added) fields.refuse("Header", added.error().message);
    }
  }
}

// Removes "USER:PASSWORD@" from the URL, and returns the equivalent Authorization header.
std::optional<std::string> take_login(std::string& url) {
  const std::size_t scheme_end = url.find("://");
  if (scheme_end == std::string::npos) return std::nullopt;
  const std::size_t begin = scheme_end + 3;
  const std::string authority = url.substr(begin, url.find_first_of("/?#", begin) - begin);
  const std::size_t at = authority.rfind('@');
  // The user and password are percent-encoded like a path, so reuse the path's decoder.
  http::Request decoded;
  if (at == std::string::npos || !http::read_target("/" + authority.substr(0, at), decoded)) {
    return std::nullopt;
  }
  url.erase(begin, at + 1);
  std::string login = decoded.path.substr(1);
  if (!login.contains(':')) login += ':';
  return "Authorization: Basic " + base64(login);
}

// Sets `type`, and `target` unless the check has a TTL.
void read_target(FieldReader& fields, CheckDefinition& check) {
  const std::string grpc_scheme = fields.flag("GRPCUseTLS") ? "grpcs://" : "grpc://";
  const bool tcp_has_tls = fields.flag("TCPUseTLS");
  ProbeTarget target;
  std::optional<std::string> login;
  using Form = std::tuple<CheckType, std::string, std::string>;
  for (const auto& [type, field, scheme] : {Form(CheckType::http, "HTTP", ""),
                                            {CheckType::tcp, "TCP", "tcp://"},
                                            {CheckType::grpc, "GRPC", grpc_scheme}}) {
    std::string address = fields.text(field);
    if (address.empty()) continue;
    if (check.type != CheckType::none)
      fields.refuse(field, "a check has one of HTTP, TCP, GRPC and TTL");
    check.type = type;
    if (address.starts_with(':')) address.insert(0, "localhost");
    if (scheme.empty()) login = take_login(address);
    Result<ProbeTarget> parsed = ProbeTarget::parse(scheme + address);
    if (scheme.empty() && !lower_cased(address).starts_with("http")) {
      fields.refuse(field, "must begin with http:// or https://");
    }
    if (!parsed) fields.refuse(field, parsed.error().message);
    if (parsed) target = *std::move(parsed);
  }
  if (check.type == CheckType::tcp) target.has_tls = tcp_has_tls;
  target.trusts_any = fields.flag("TLSSkipVerify");
  target.server_name = fields.text("TLSServerName");
  read_request(fields, target);
  const auto is_login = [](const auto& header) { return header.first == "authorization"; };
  if (login && std::ranges::none_of(target.headers, is_login)) {
    static_cast<void>(target.add_header(*login));
  }
  if (check.type != CheckType::ttl && check.type != CheckType::none)
    check.target = std::move(target);
}

// The returned check's id and name may be empty. The caller fills them in.
CheckDefinition read_check(FieldReader& fields, const Value& sent) {
  constexpr int kInARowMax = 1000;
  CheckDefinition check{.id = fields.id("CheckID"),
                        .name = fields.id("Name"),
                        .notes = fields.text("Notes"),
                        .period = fields.time("TTL"),
                        .timeout = fields.time("Timeout"),
                        .json = text_of(sent)};
  if (std::string id = fields.id("ID"); !id.empty()) check.id = std::move(id);
  if (check.period > 0s) check.type = CheckType::ttl;
  read_target(fields, check);
  const Duration interval = fields.time("Interval");
  check.status = fields.status("Status").value_or(CheckStatus::critical);
  check.rise = std::max(1, static_cast<int>(fields.number("SuccessBeforePassing", kInARowMax)));
  check.fall = std::max(1, static_cast<int>(fields.number("FailuresBeforeCritical", kInARowMax)));
  if (const Duration after = fields.time("DeregisterCriticalServiceAfter"); after > 0s) {
    check.deregisters_after = std::max(after, kDeregistrationMin);
  }
  // Ignore an invalid value, because earlier releases accepted any value and saved it.
  const Value& warns_at = fields.take("FailuresBeforeWarning");
  if (warns_at.is_number_unsigned()) check.failures_before_warning = warns_at.get<std::uint64_t>();
  fields.take("OutputMaxSize");
  fields.refuse_rest();
  if (check.type == CheckType::none)
    fields.refuse("TTL", "a check needs one of HTTP, TCP, GRPC and TTL");
  if (!check.target) return check;
  if (interval == 0s) fields.refuse("Interval", "this check needs one, such as 10s");
  check.timeout = std::min(check.timeout, kTimeoutMax);
  if (check.timeout == 0s) check.timeout = kDefaultTimeout;
  check.period = std::max(interval, kIntervalMin);
  return check;
}

std::string read_tagged_addresses(FieldReader& fields) {
  Value all;
  for (const auto& entry : fields.collection("TaggedAddresses", Value::value_t::object).items()) {
    FieldReader one = fields.object("TaggedAddresses." + entry.key(), entry.value());
    all[entry.key()] = {{"Address", one.text("Address")}, {"Port", one.number("Port", UINT16_MAX)}};
    one.refuse_rest();
  }
  return all.is_null() ? "" : text_of(all);
}

ServiceDefinition read_service(FieldReader& fields) {
  ServiceDefinition service{.id = fields.id("ID"),
                            .name = fields.id("Name"),
                            .address = fields.text("Address"),
                            .port = static_cast<std::uint16_t>(fields.number("Port", UINT16_MAX)),
                            .enables_tag_override = fields.flag("EnableTagOverride"),
                            .tagged_addresses = read_tagged_addresses(fields)};
  if (service.name.empty()) fields.refuse("Name", "a service needs one");
  fields.allow_only("Kind", "typical", "there are no proxies or gateways of a mesh");
  if (service.id.empty()) service.id = service.name;
  for (const Value& tag : fields.collection("Tags", Value::value_t::array)) {
    service.tags.push_back(fields.as_text("Tags", tag));
  }
  for (const auto& entry : fields.collection("Meta", Value::value_t::object).items()) {
    service.meta[entry.key()] = fields.as_text("Meta." + entry.key(), entry.value());
  }
  const Value& sent = fields.take("Weights");
  FieldReader weights = fields.object("Weights", sent);
  const Weights read{weights.number("Passing", UINT16_MAX), weights.number("Warning", UINT16_MAX)};
  weights.refuse_rest();
  if (is_blank(sent)) return service;
  if (read.passing == 0) weights.refuse("Passing", "must be at least 1");
  service.weights = {std::min(read.passing, kWeightMax), std::min(read.warning, kWeightMax),
                     std::max(read.passing, read.warning) > kWeightMax};
  return service;
}

std::vector<CheckDefinition> read_checks(FieldReader& fields, const ServiceDefinition& service) {
  std::vector<CheckDefinition> checks;
  const auto add = [&](std::string_view name, const Value& sent) {
    FieldReader one = fields.object(name, sent);
    if (!is_blank(sent)) checks.push_back(read_check(one, sent));
  };
  add("Check", fields.take("Check"));
  for (const Value& sent : fields.collection("Checks", Value::value_t::array)) add("Checks", sent);
  for (auto check = checks.begin(); check != checks.end(); ++check) {
    if (check->id.empty()) {
      check->id = "service:" + service.id;
      if (checks.size() > 1) check->id += ":" + std::to_string(check - checks.begin() + 1);
    }
    if (check->name.empty()) check->name = "Service '" + service.name + "' check";
    if (std::ranges::find(checks.begin(), check, check->id, &CheckDefinition::id) != check) {
      fields.refuse("Checks.CheckID", "two checks have the id " + check->id);
    }
  }
  return checks;
}

// Returns the fields that a service's saved record and its HTTP response have in common.
Value common_fields(const ServiceDefinition& service) {
  Value fields = {{"ID", service.id},     {"Address", service.address},
                  {"Port", service.port}, {"Tags", service.tags},
                  {"Meta", service.meta}, {"EnableTagOverride", service.enables_tag_override}};
  if (service.weights) {
    fields["Weights"] = {{"Passing", service.weights->passing},
                         {"Warning", service.weights->warning}};
  }
  if (!service.tagged_addresses.empty()) {
    fields["TaggedAddresses"] = Value::parse(service.tagged_addresses);
  }
  return fields;
}

// Parses `text` as a JSON object, and calls `read` with a FieldReader and the object.
template <class T, class Read>
Result<T> read_object(std::string_view text, Read read, int depth_max = kDepthMax) {
  const Result<Value> object = parse_object(text, depth_max);
  if (!object) return object.error();
  std::optional<Error> fault;
  FieldReader fields(*object, "", fault);
  T result = read(fields, *object);
  if (fault) return *fault;
  return result;
}

}  // namespace

std::string_view name_of(CheckStatus status) {
  return enumerator_name(status);
}

Result<ServiceRegistration> read_service_registration(std::string_view body) {
  return read_object<ServiceRegistration>(body, [](FieldReader& fields, const Value&) {
    ServiceRegistration registration{.service = read_service(fields)};
    registration.checks = read_checks(fields, registration.service);
    fields.refuse_rest();
    return registration;
  });
}

Result<CheckRegistration> read_check_registration(std::string_view body) {
  return read_object<CheckRegistration>(body, [](FieldReader& fields, const Value& sent) {
    CheckRegistration registration{fields.text("ServiceID"), read_check(fields, sent)};
    CheckDefinition& check = registration.check;
    if (check.id.empty()) check.id = check.name;
    if (check.name.empty()) fields.refuse("Name", "a check needs one");
    if (registration.service_id.empty()) {
      fields.refuse("ServiceID",
                    "a check needs one; checks of the whole machine are not supported");
    }
    return registration;
  });
}

Result<CheckUpdate> read_check_update(std::string_view body) {
  return read_object<CheckUpdate>(body, [](FieldReader& fields, const Value&) {
    const std::optional<CheckStatus> status = fields.status("Status");
    if (!status) fields.refuse("Status", "must be passing, warning or critical");
    CheckUpdate update{status.value_or(CheckStatus::critical), fields.text("Output")};
    fields.refuse_rest();
    return update;
  });
}

std::string service_json(const ServiceDefinition& service) {
  Value fields = common_fields(service);
  fields["Service"] = service.name;
  if (!service.weights) fields["Weights"] = {{"Passing", 1}, {"Warning", 1}};
  return text_of(fields);
}

std::string encode_record(const ServiceRecord& record) {
  const auto& [service, checks] = record.registration;
  Value fields = common_fields(service);
  fields["Name"] = service.name;
  fields["BootID"] = record.boot_id;
  fields["Host"] = record.host;
  fields["Machine"] = record.origin.machine;
  fields["OwnAddress"] = record.origin.had_own_address;
  fields["Successor"] = record.successor;
  fields["WasUp"] = record.was_up;
  if (record.maintenance) fields["Maintenance"] = *record.maintenance;
  for (const CheckDefinition& check : checks) {
    fields["Checks"].push_back({{"ID", check.id},
                                {"Name", check.name},
                                {"Status", name_of(check.status)},
                                {"Definition", Value::parse(check.json)}});
  }
  return text_of(fields) + "\n";
}

Result<ServiceRecord> decode_record(std::string_view text) {
  const auto read = [](FieldReader& fields, const Value&) {
    ServiceRecord record{.registration = {read_service(fields)},
                         .boot_id = fields.text("BootID"),
                         .host = fields.text("Host"),
                         .origin = {fields.text("Machine"), fields.flag("OwnAddress")},
                         .successor = fields.text("Successor"),
                         .was_up = fields.flag("WasUp")};
    if (const Value& reason = fields.take("Maintenance"); !reason.is_null()) {
      record.maintenance = fields.as_text("Maintenance", reason);
    }
    for (const Value& saved : fields.collection("Checks", Value::value_t::array)) {
      FieldReader state = fields.object("Checks", saved);
      const Value& sent = state.take("Definition");
      FieldReader definition = state.object("Definition", sent);
      definition.take("ServiceID");
      CheckDefinition& check =
          record.registration.checks.emplace_back(read_check(definition, sent));
      check.id = state.text("ID");
      check.name = state.text("Name");
      check.status = state.status("Status").value_or(CheckStatus::critical);
    }
    return record;
  };
  // Allow more depth, because a record wraps the definitions that the application sent.
  return read_object<ServiceRecord>(text, read, 2 * kDepthMax);
}

}  // namespace conclave::catalog
