// W22: the floods of W2 and W4 over TLS.
#include "conclave/bench/load/checked_floods.h"
#include "conclave/bench/workload.h"
#include "conclave/tls/self_signed.h"

namespace conclave::bench {
namespace {

constexpr std::chrono::seconds kRestartLimit(60);

}  // namespace

Result<std::vector<Row>> run_over_tls(Rig& rig) {
  const test::TempDir directory;
  const auto made = tls::self_signed_in(directory.path(), {}, std::chrono::hours(48));
  if (!made) return made.error();
  const std::string url = "https://127.0.0.1:" + std::to_string(rig.server().port());
  rig.disconnect();
  rig.server().kill_hard();
  rig.server().launch({"--listen-client-urls=" + url, "--advertise-client-urls=" + url,
                       "--cert-file=" + made->certificate, "--key-file=" + made->private_key});
  rig.use_tls();
  const Result<void> ready = rig.wait_until_serving(kRestartLimit);
  if (!ready) return ready.error();
  return floods_of_puts_and_ranges(rig, 22, "TLS");
}

}  // namespace conclave::bench
