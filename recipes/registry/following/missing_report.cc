#include "conclave/registry/following/missing_report.h"

#include <chrono>
#include <cstdint>

#include "conclave/base/bytes.h"
#include "conclave/base/text/display.h"
#include "conclave/registry/entries.h"
#include "conclave/session/fields.h"
#include "conclave/session/store_calls.h"

namespace conclave::registry {
namespace {

constexpr std::size_t kMissingIdsShownMax = 5;
// Read at most this many reports. Each process writes one, and most list the same instances.
constexpr std::int64_t kMissingKeysReadMax = 100;
constexpr std::chrono::milliseconds kMissingRequestTimeout(1000);

std::string encode_report(const BridgeReport& report) {
  session::Fields fields;
  std::size_t count = 0;
  for (const auto& [service, text] : report.stuck) {
    fields.set("stuck." + std::to_string(++count), text);
    fields.set("service." + std::to_string(count), service);
  }
  for (const auto& [service, addresses] : report.missing) {
    for (const auto& [id, address] : addresses) {
      if (++count > MissingKey::kInstancesMax) return fields.encode();
      fields.set("key." + std::to_string(count), instance_key(service, id));
      fields.set("address." + std::to_string(count), address);
    }
  }
  return fields.encode();
}

}  // namespace

std::vector<std::string> MissingTracker::update(std::shared_ptr<const DirectoryView> view) {
  const DirectoryView none(0, {}, {});
  std::vector<std::string> lines;
  for (const std::string& name : changed_services(seen_ ? *seen_ : none, *view)) {
    if (!services_.empty() && !services_.contains(name)) continue;
    const auto service = view->service(name);
    MissingAddresses now;
    for (const InstancePointer& known : service->available()) {
      if (known->missing) now.emplace(known->instance.id, known->instance.address);
    }
    if (now.empty()) {
      if (missing_.erase(name) == 0) continue;
      lines.push_back(printable(name) + " has no missing instances any more");
    } else if (missing_[name] != now) {
      lines.push_back(printable(name) + " has " + missing_text(now));
      missing_[name] = std::move(now);
    }
  }
  seen_ = std::move(view);
  return lines;
}

std::string missing_text(const MissingAddresses& missing) {
  std::string text = std::to_string(missing.size());
  text += missing.size() == 1 ? " missing instance that still gets requests"
                              : " missing instances that still get requests";
  std::size_t shown = 0;
  for (const auto& [id, address] : missing) {
    if (shown == kMissingIdsShownMax) return text + ", …";
    text.append(shown++ == 0 ? ": " : ", ").append(printable(id));
  }
  return text;
}

Result<void> MissingKey::write(const BridgeReport& report, const std::stop_token& stop) {
  std::string value = encode_report(report);
  if (value.empty() || (session_ && session_->state() == SessionState::lost)) {
    session_.reset();
    written_.clear();
  }
  if (value == written_) return {};
  if (!session_) {
    Result<Session> opened = Session::open(
        store_, {.open_timeout = kMissingRequestTimeout, .close_timeout = kMissingRequestTimeout},
        stop);
    if (!opened) return opened.error();
    session_ = std::move(*opened);
  }
  // Add "bridge-", because a key that ends in a bare lease id looks like the key of an etcd lock.
  const LeaseId lease = session_->lease();
  const std::string key =
      std::string(roots::kMissing) + "bridge-" + hex(static_cast<std::uint64_t>(lease));
  const Result<TxnResult> done =
      session::commit(store_, {.success = {Put{key, value, lease}}}, kMissingRequestTimeout);
  // This write could still arrive later and overwrite a newer report, so switch to a new lease and
  // key. We cannot guard writes with a compare, because we may lack permission to read the key.
  if (!done && done.error().code == Errc::unknown_outcome) {
    session_.reset();
    written_.clear();
  }
  if (!done) return done.error();
  written_ = std::move(value);
  return {};
}

BridgeReport read_bridge_reports(Store& store) {
  const std::string root(roots::kMissing);
  const Result<GetResult> keys = session::read(
      store, {.key = root, .range_end = prefix_end(root), .limit = kMissingKeysReadMax},
      kMissingRequestTimeout);
  BridgeReport all;
  if (!keys) return all;
  for (const KeyValue& kv : keys->kvs) {
    const session::Fields fields = session::Fields::of(kv.value);
    for (const auto& [number, key] : fields.below("key.")) {
      const std::optional<EntryName> name = parse_key(key);
      if (name) all.missing[name->service][name->id] = fields.text("address." + number);
    }
    for (const auto& [number, text] : fields.below("stuck.")) {
      all.stuck.emplace(fields.text("service." + number), text);
    }
  }
  return all;
}

MissingAddresses still_missing(MissingAddresses missing, const ServiceView& service) {
  std::erase_if(missing, [&](const auto& one) { return service.find(one.first) != nullptr; });
  return missing;
}

}  // namespace conclave::registry
