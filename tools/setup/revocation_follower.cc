#include "conclave/setup/revocation_follower.h"

#include <set>

#include "conclave/api/revocation_report.h"
#include "conclave/base/os/file.h"
#include "conclave/base/os/stop.h"
#include "conclave/base/text/split.h"
#include "conclave/base/text/text.h"
#include "conclave/client/api_call.h"
#include "conclave/machine/actions.h"
#include "conclave/runner/guardian/notice.h"
#include "conclave/tls/revocation_gate.h"

namespace conclave::setup {

std::jthread follow_revocations(Client& client, const tls::Files& files, const std::string& copy,
                                std::atomic<bool>& is_known, const std::stop_token& stop) {
  tls::RevocationGate& gate = *files.revocations;
  const auto given = std::filesystem::path(files.trusted_ca).replace_filename("revocations");
  const std::filesystem::path kept = copy.empty() ? "" : copy + ".revocations";
  auto learn = [&client, &gate, &is_known, given, kept, rounds_to_wait = 0,
                said = std::set<std::string>()](const std::stop_token& end) mutable {
    const auto warn = [&](const std::string& line) {
      if (!end.stop_requested() && said.insert(line).second) remark("warning: " + line);
    };
    const auto load = [&](const std::filesystem::path& path) {
      const auto read = read_file_if_present(path);
      const std::string text = read ? read->value_or("") : "";
      const auto whole = read ? tls::RevocationList::decode(text) : read.error();
      if (!whole) warn(path.string() + " cannot be read in full: " + whole.error().message);
      tls::RevocationList list;
      for (const std::string_view line : split_at(text, '\n')) list.add(trimmed(line));
      return list;
    };
    const tls::RevocationList saved = kept.empty() ? tls::RevocationList() : load(kept);
    gate.enforce(saved);
    std::error_code unknown;
    const bool has_file = !kept.empty() || exists(given, unknown);
    gate.enforce(load(given));
    const CallOptions options{.timeout = client.options().dial_timeout, .stop = end};
    const auto is_refusal = [](const Error& error) {
      return error.code == Errc::permission_denied || error.code == Errc::refused;
    };
    bool has_response = false;
    bool has_report = false;
    const auto take = [&](const auto& status) {
      const auto report = status ? api::revocation_report_of(*status) : std::nullopt;
      if (report) gate.enforce(tls::RevocationList(report->entries));
      has_response |= status || is_refusal(status.error());
      has_report |= report && !report->is_proxy;
    };
    // Ask every endpoint, because a partitioned member still responds but may lack a revocation.
    for (const std::string& endpoint : client.options().endpoints)
      take(client::call_at<api::StatusCall>(client, endpoint, {}, options));
    // Also try an ordinary call, which checks that an auto-synced address is still in this cluster.
    if (!has_response && client.options().auto_sync_interval.count() > 0)
      take(client::call<api::StatusCall>(client, {}, options));
    if (!has_response) warn("cannot learn of revoked certificates while no member answers");
    if (has_file || has_report) is_known = true;
    // etcd logs each role listing, so list rarely, and even more rarely after a denial.
    if (has_response && !has_report && --rounds_to_wait < 0) {
      const auto roles = client::call<api::RoleListCall>(client, {}, {.stop = end});
      if (roles) gate.enforce(tls::RevocationList({roles->roles().begin(), roles->roles().end()}));
      const bool lacks_permission = !roles && is_refusal(roles.error());
      rounds_to_wait = lacks_permission ? 300 : 4;
      // etcd responds to Status even without a quorum, so wait until it has listed the roles.
      if (roles || !machine::is_transient(roles.error().code)) is_known = true;
      if (lacks_permission) {
        warn(
            "reading revocations needs a login, and on etcd or through a proxy the role root; "
            "after each conclave setup revoke, copy the CA's file revocations to " +
            given.string());
      }
    }
    if (const auto all = gate.list(); !kept.empty() && all->entries() != saved.entries()) {
      const Result<void> done = replace_durably(kept, all->encode(), 0644);
      // Ignore a missing directory, because the agent creates it only after the first attempt.
      if (!done && exists(kept.parent_path() / ".", unknown))
        warn("revocations cannot be saved: " + done.error().message);
    }
  };
  learn(stop);
  if (!is_known) remark("serves data only once a member answers, or " + given.string() + " exists");
  return std::jthread([learn](const std::stop_token& end) mutable {
    while (sleep_for(std::chrono::seconds(1), end)) learn(end);
  });
}

void await_revocations(const std::atomic<bool>& is_known, const std::stop_token& stop) {
  while (!is_known && !stop.stop_requested()) sleep_for(std::chrono::milliseconds(100), stop);
}

}  // namespace conclave::setup
