#include "conclave/conclaved/revocation_keeper.h"

#include <algorithm>
#include <system_error>
#include <utility>
#include <variant>

#include "conclave/api/revocation_report.h"
#include "conclave/base/os/file.h"
#include "conclave/base/text/split.h"

namespace conclave::server {
namespace {

// The clocks of the operator's workstation and of a member may differ by this much.
constexpr std::time_t kCutoffAheadMax_s = std::time_t{10} * 60;

bool covers_any(const tls::RevocationList& list, const std::vector<std::string>& certificates) {
  if (list.entries().empty()) return false;
  return std::ranges::any_of(certificates, [&list](const std::string& pem) {
    const auto facts = tls::facts_in(pem);
    return facts && !list.covering(*facts).empty();
  });
}

}  // namespace

RevocationKeeper::RevocationKeeper(Config& config, Log& log)
    : log_(log),
      is_proxy_(config.proxy.has_value()),
      checks_clients_(config.serves_clients_with_tls &&
                      config.front.tls.require_client_certificate),
      given_path_(config.revocation_file),
      kept_path_(std::filesystem::path(config.node.data_dir) / "revocations") {
  config.front.tls.revocations = config.node.peer_tls.revocations = gate_;
}

Result<void> RevocationKeeper::load() {
  std::error_code unknown;
  // Ignore the error here, because the node reports an unusable data directory.
  if (!is_proxy_ && std::filesystem::exists(kept_path_, unknown)) {
    const Result<std::string> text = read_file(kept_path_);
    if (!text) return text.error();
    // A damaged line must not keep the member from starting, since the store has the entry too.
    if (const auto whole = tls::RevocationList::decode(*text); !whole) {
      log_.warn(kept_path_.string() + " is damaged: " + whole.error().message);
    }
    for (const std::string_view line : split_at(*text, '\n')) saved_.add(line);
    gate_->enforce(saved_);
  }
  return read_given();
}

Result<void> RevocationKeeper::read_given() {
  if (given_path_.empty()) return {};
  const Result<std::string> text = read_file(given_path_);
  if (!text) return Error{Errc::io, "--revocation-file: " + text.error().message};
  const Result<tls::RevocationList> given = tls::RevocationList::decode(*text);
  if (!given) {
    return Error{Errc::io,
                 "--revocation-file: " + given_path_.string() + ": " + given.error().message};
  }
  gate_->enforce(*given);
  return {};
}

void RevocationKeeper::check(front::RequestHandler* node,
                             const std::vector<std::string>& own_certificates) {
  const bool is_revoked = covers_any(*gate_->list(), own_certificates);
  note_trouble(own_trouble_, is_revoked ? "the server's own certificate is revoked" : "");
  const Result<void> read = read_given();
  note_trouble(read_trouble_, read ? "" : "the next start will fail: " + read.error().message);
  if (!is_proxy_) writer_.run_soon([this] { save(); });
  if (node != nullptr) store_missing(*node);
}

void RevocationKeeper::learn(const std::vector<std::string>& roles) {
  tls::RevocationList stored(roles);
  gate_->enforce(stored);
  writer_.run_soon([this] { save(); });
  const std::lock_guard lock(mutex_);
  stored_ = std::move(stored);
}

void RevocationKeeper::save() {
  const std::shared_ptr<const tls::RevocationList> all = gate_->list();
  std::vector<std::string> news;
  {
    const std::lock_guard lock(mutex_);
    news = all->missing_from(saved_);
  }
  if (news.empty()) return;
  const Result<void> written = replace_durably(kept_path_, all->encode(), 0600);
  note_trouble(write_trouble_,
               written ? "" : "revocations cannot be saved: " + written.error().message);
  if (!written) return;
  log_.info("the list of revocations has grown",
            {{"entries", std::to_string(all->entries().size())}, {"new", news.back()}});
  const std::lock_guard lock(mutex_);
  saved_ = *all;
}

// A call that fails is repeated by the next check. Several members may add the same role, and all
// but the first are then refused.
void RevocationKeeper::store_missing(front::RequestHandler& node) {
  struct Addition {
    etcdserverpb::AuthRoleAddRequest request;
    etcdserverpb::AuthRoleAddResponse response;
    api::Credentials credentials{.certificate_name = "root"};
  };
  if (unanswered_ > 0) return;
  std::vector<std::string> missing;
  {
    const std::lock_guard lock(mutex_);
    missing = gate_->list()->missing_from(stored_);
  }
  unanswered_ = missing.size();
  for (const std::string& entry : missing) {
    const auto addition = std::make_shared<Addition>();
    addition->request.set_name(entry);
    node.submit(api::RoleAddCall{{&addition->request, &addition->response, &addition->credentials}},
                [this, addition](const api::Outcome&) { --unanswered_; });
  }
}

void RevocationKeeper::note_trouble(std::string& trouble, const std::string& text) {
  {
    const std::lock_guard lock(mutex_);
    if (std::exchange(trouble, text) == text) return;
  }
  if (!text.empty()) log_.warn(text);
}

Result<void> RevocationKeeper::check_change(const api::AnyCall& call,
                                            const std::vector<std::string>& own_certificates,
                                            std::time_t now) const {
  const auto refuse = [](std::string why) { return Error{Errc::refused, std::move(why)}; };
  if (const auto* deletion = std::get_if<api::RoleDeleteCall>(&call)) {
    const std::string& role = deletion->request->role();
    if (!gate_->list()->entries().contains(role)) return {};
    const std::string undo = tls::cancellation_of(role);
    return refuse("this role belongs to the list of revoked certificates, and cannot be deleted" +
                  (undo == role ? "" : "; to accept the certificates again, add the role " + undo));
  }
  const auto* addition = std::get_if<api::RoleAddCall>(&call);
  if (addition == nullptr) return {};
  const std::string& entry = addition->request->name();
  // An entry that is already enforced, such as one from store_missing(), can do no new harm.
  if (!tls::is_revocation_entry(entry) || gate_->list()->entries().contains(entry)) return {};
  tls::RevocationList added;
  added.add(entry);
  if (tls::cutoff_of(entry).value_or(0) > now + kCutoffAheadMax_s) {
    return refuse(
        "the revocation's time lies in the future, so it would also refuse new certificates; "
        "check the clocks");
  }
  if (covers_any(added, own_certificates)) {
    return refuse(
        "the revocation covers the certificate of a running member; first remove that member, "
        "or install a new certificate on it");
  }
  if (addition->credentials != nullptr &&
      gate_->would_cut_all(added, addition->credentials->certificate_name)) {
    return refuse("the revocation covers your own certificate; first connect with a new one");
  }
  return {};
}

void RevocationKeeper::describe(std::vector<std::string> own_certificates,
                                etcdserverpb::StatusResponse& status) const {
  const std::shared_ptr<const tls::RevocationList> enforced = gate_->list();
  const std::lock_guard lock(mutex_);
  for (const std::string& trouble : {read_trouble_, write_trouble_, own_trouble_}) {
    if (!trouble.empty()) status.add_warnings((is_proxy_ ? "on the proxy, " : "") + trouble);
  }
  const tls::RevocationList::Entries& entries = (is_proxy_ ? *enforced : saved_).entries();
  // In a proxy, `status` already contains the upstream member's report.
  const auto behind = api::revocation_report_of(status);
  if (behind && checks_clients_ &&
      !tls::RevocationList(behind->entries).missing_from(*enforced).empty()) {
    status.add_warnings("the proxy's --revocation-file lacks revocations that the cluster has");
  }
  api::set_revocation_report({.entries = {entries.begin(), entries.end()},
                              .own_certificates = std::move(own_certificates),
                              .is_proxy = is_proxy_},
                             status);
}

}  // namespace conclave::server
