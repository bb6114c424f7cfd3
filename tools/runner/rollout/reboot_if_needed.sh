#!/bin/sh
# Reboots, unless no update needs that (status 3), or it has to say "not now" (status 75). The build embeds this file.
#
# A run with --reboot-if-needed has just installed something, so it reboots unless the system says that there is no need.
# conclave-reboot.service asks all the time, and so reboots only if the system says that there is one. The guards are the same.
#
# On Debian, only a hook of some package makes /run/reboot-required for a new kernel, so without such a hook the system cannot
# tell. The exit status of dnf is the same for "needed" and for a missing plugin, so its words count.

# needrestart also knows of old microcode, and of processes that use replaced libraries. It only lists them here. Conclave's own
# units do not count, because they are about to end. A reboot does not cure everything that needrestart reports, such as a newer
# kernel that is not the default. A version reboots a host at most once, but a standing plan would do so for ever. So there the
# verdict counts only if dpkg has changed a package since the boot. A needrestart that runs out of time cannot tell, which counts
# as outdated. Cron's PATH lacks the folder of needrestart.
is_outdated() {
  verdict=$(PATH=$PATH:/usr/sbin:/sbin timeout 45 needrestart -b -r l 2>/dev/null </dev/null)
  test $? = 124 || echo "$verdict" | grep -Ev ': conclave-(rollout@|reboot)' |
    grep -Eq '^NEEDRESTART-(KSTA: [23]|UCSTA: 2|SVC:|SESS:)' || return
  test -n "$CONCLAVE_ROLLOUT_VERSION" ||
    find /var/lib/dpkg/info -maxdepth 0 -newermt "@$(sed -n 's/^btime //p' /proc/stat)" \
      ! -newermt now 2>/dev/null | grep -q .
}
if ! test -e /run/reboot-required && ! is_outdated; then
  test -d /var/lib/dpkg/info && echo "$verdict" | grep -q '^NEEDRESTART-KSTA: [123]' && exit 3
  grep -qs reboot-required /etc/kernel/postinst.d/* && exit 3
  LC_ALL=C dnf needs-restarting -r 2>/dev/null | grep -q '^Reboot should not be' && exit 3
  zypper needs-rebooting >/dev/null 2>&1 && exit 3
fi
systemctl is-active apt-daily-upgrade dnf-automatic dnf-automatic-install dnf5-automatic \
  2>/dev/null | grep -q ^activ && exit 75
busctl get-property org.freedesktop.login1 /org/freedesktop/login1 \
  org.freedesktop.login1.Manager BlockInhibited 2>/dev/null | grep -q shutdown && exit 75
if command -v systemctl >/dev/null; then systemctl reboot; else reboot; fi || exit 1
