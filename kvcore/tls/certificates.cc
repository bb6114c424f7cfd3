#include "conclave/tls/certificates.h"

#include <string>

#include <sys/stat.h>

#include "conclave/tls/chain.h"
#include "conclave/tls/validity.h"

namespace conclave::tls {

Result<std::shared_ptr<Certificates>> Certificates::read(Files files) {
  if (files.shared != nullptr) return files.shared;
  const Stamps seen = stamps_of(files);
  Result<Pem> pem = read_pem(files);
  if (!pem) return std::move(pem).error();
  std::shared_ptr<Certificates> made(new Certificates(std::move(files), seen, *std::move(pem)));
  made->warn_of_flaws({});
  return made;
}

// A file that has no name or does not exist gets an empty stamp.
Certificates::Stamps Certificates::stamps_of(const Files& files) {
  Stamps stamps;
  const std::array paths{&files.certificate, &files.private_key, &files.trusted_ca, &files.revoked};
  for (std::size_t i = 0; i < paths.size(); ++i) {
    struct stat found {};
    if (paths[i]->empty() || ::stat(paths[i]->c_str(), &found) != 0) continue;
    constexpr std::int64_t kNanosPerSecond = 1'000'000'000;
    stamps[i] = {found.st_dev, found.st_ino, found.st_size,
                 found.st_ctim.tv_sec * kNanosPerSecond + found.st_ctim.tv_nsec};
  }
  return stamps;
}

std::shared_ptr<const Pem> Certificates::current(std::time_t now) {
  const std::lock_guard guard(mutex_);
  const Stamps stamps = stamps_of(files_);
  const bool has_changed = std::exchange(seen_, stamps) != stamps;
  if (has_changed) {
    Result<Pem> pem = read_pem(files_);
    read_error_ = pem ? "" : pem.error().message;
    if (pem) latest_ = *std::move(pem);
  }
  if (has_changed || (!held_back_.empty() && now != taken_at_)) take_latest(now);
  const std::string& why = read_error_.empty() ? held_back_ : read_error_;
  if (has_changed && !why.empty() && files_.on_refused) {
    files_.on_refused("the former certificate stays in use: " + why);
  }
  return pem_;
}

std::shared_ptr<const Pem> Certificates::last() const {
  const std::lock_guard guard(mutex_);
  return pem_;
}

Result<void> Certificates::last_reload() const {
  const std::lock_guard guard(mutex_);
  const std::string& reason = read_error_.empty() ? held_back_ : read_error_;
  return reason.empty() ? Result<void>() : Error{Errc::refused, reason};
}

void Certificates::take_latest(std::time_t now) {
  taken_at_ = now;
  held_back_.clear();
  const auto holds_back = [&](const std::string& path, Validity former, Validity next) {
    if (next.contains(now) || !former.contains(now)) return false;
    held_back_ = "the certificate in " + path + " " + next.describe(now);
    return true;
  };
  Pem next = latest_;
  if (holds_back(files_.trusted_ca, validity_of_authorities(pem_->trusted_ca, now),
                 validity_of_authorities(next.trusted_ca, now))) {
    next.trusted_ca = pem_->trusted_ca;
  }
  if (holds_back(files_.certificate, validity_of_chain(pem_->certificate),
                 validity_of_chain(next.certificate))) {
    next.certificate = pem_->certificate;
    next.private_key = pem_->private_key;
  }
  if (next == *pem_) return;
  const auto former = std::exchange(pem_, std::make_shared<const Pem>(std::move(next)));
  warn_of_flaws(*former);
}

void Certificates::warn_of_flaws(const Pem& former) const {
  const auto warn = [&](const std::string& path, std::string Pem::*text) {
    if (!files_.on_refused || (*pem_).*text == former.*text) return;
    const std::string flaw = flaw_of(certificates_in((*pem_).*text));
    if (flaw.empty()) return;
    files_.on_refused("TLS file " + path + " holds " + flaw +
                      "; it is accepted, but etcd and other programs may refuse it");
  };
  warn(files_.certificate, &Pem::certificate);
  warn(files_.trusted_ca, &Pem::trusted_ca);
}

}  // namespace conclave::tls
