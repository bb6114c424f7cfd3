#pragma once

// The shell lines with which `rollout run` asks the system about reboots.
namespace conclave::runner {

// Succeeds while the machine is going down.
inline constexpr const char* kIsStoppingLine =
    R"sh(test "$(systemctl is-system-running 2>/dev/null)" = stopping)sh";

inline constexpr int kNoRebootNeededStatus = 3;

// Reboots, unless no update needs that, or it has to say "not now". The guards are those of
// conclave-reboot.service. On Debian, only a hook of some package makes /run/reboot-required for a
// new kernel, so without such a hook the system cannot tell. The exit status of dnf is the same for
// "needed" and for a missing plugin, so its words count.
inline constexpr const char* kRebootIfNeededLine = R"sh(
if ! test -e /run/reboot-required; then
  grep -qs reboot-required /etc/kernel/postinst.d/* && exit 3
  LC_ALL=C dnf needs-restarting -r 2>/dev/null | grep -q '^Reboot should not be' && exit 3
  zypper needs-rebooting >/dev/null 2>&1 && exit 3
fi
systemctl is-active apt-daily-upgrade dnf-automatic dnf-automatic-install dnf5-automatic \
  2>/dev/null | grep -q ^activ && exit 75
for file in $(grep -ls /conclave-rollout@ /proc/[0-9]*/cgroup); do
  test "$(cat "$file" 2>/dev/null)" = "$(cat /proc/self/cgroup)" && continue
  unit=$(grep -som 1 'conclave-rollout@[^/]*' "$file") && systemctl is-active --quiet "$unit" &&
    grep -qsz ^CONCLAVE_ROLLOUT_HOST= "${file%cgroup}environ" && exit 75
done
busctl get-property org.freedesktop.login1 /org/freedesktop/login1 \
  org.freedesktop.login1.Manager BlockInhibited 2>/dev/null | grep -q shutdown && exit 75
if command -v systemctl >/dev/null; then systemctl reboot; else reboot; fi || exit 1
)sh";

}  // namespace conclave::runner
