#pragma once

#include <array>
#include <cstdint>
#include <ctime>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

#include "conclave/base/result.h"
#include "conclave/tls/client_certificates.h"
#include "conclave/tls/files.h"

namespace conclave::tls {

// The certificate of this process. The files are checked for changes on every call of current(), so
// that new connections use a renewed certificate without a restart.
//
// A certificate or CA file that has expired, or is not valid yet, does not replace one that is
// valid. It comes into use when it becomes valid, or when the former one expires. Changes of the
// other files take effect meanwhile.
//
// Caveat: certificate and key are two files. While only one of them has been replaced, current()
// returns the former pair and calls Files::on_refused. To replace both at once, rename a
// directory or a link.
//
// Thread-safe. Blocks while it stats, or reads, a few files.
class Certificates {
 public:
  // Returns Files::shared if that is set. Errors: see read_pem().
  static Result<std::shared_ptr<Certificates>> read(Files files);

  // The last usable certificate. Returns the same object as long as the files do not change.
  std::shared_ptr<const Pem> current(std::time_t now = std::time(nullptr));
  // What current() has returned last. Does not look at the files.
  std::shared_ptr<const Pem> last() const;
  // Fails with Errc::refused if the last call of current() did not return what the files hold.
  Result<void> last_reload() const;

  const Files& files() const { return files_; }
  // Those that callers have shown in return. Whoever sets Files::shared has to look at them.
  ClientCertificates& clients() { return clients_; }

 private:
  // Detects a changed file without reading it.
  struct Stamp {
    std::uint64_t device = 0;
    std::uint64_t inode = 0;
    std::int64_t size = 0;
    std::int64_t changed_ns = 0;

    friend bool operator==(const Stamp&, const Stamp&) = default;
  };
  using Stamps = std::array<Stamp, 4>;

  Certificates(Files files, const Stamps& seen, Pem pem)
      : files_(std::move(files)),
        seen_(seen),
        latest_(std::move(pem)),
        pem_(std::make_shared<const Pem>(latest_)) {}

  static Stamps stamps_of(const Files& files);
  void take_latest(std::time_t now);
  void warn_of_flaws(const Pem& former) const;

  const Files files_;
  ClientCertificates clients_;
  mutable std::mutex mutex_;
  Stamps seen_;  // at the last read, whether or not the files were usable
  Pem latest_;   // of the last read that succeeded
  std::shared_ptr<const Pem> pem_;
  std::string read_error_;
  std::string held_back_;     // why pem_ differs from latest_
  std::time_t taken_at_ = 0;  // the last call of take_latest()
};

}  // namespace conclave::tls
