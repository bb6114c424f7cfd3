#!/usr/bin/env bash
# Runs a line of the shell in the system that lies in a folder. Its processes and mounts end with it. It needs root.
#
#   in_system.sh FOLDER USER LINE      LINE runs in /conclave
set -euo pipefail
if [ $$ -ne 1 ]; then exec unshare --mount --pid --fork --kill-child "$0" "$@"; fi
root=$1 user=$2 line=$3
mount --bind "$root" "$root"
cd "$root"
mount -t proc proc proc
mount --rbind /sys sys
mount --rbind /dev dev
mount -t tmpfs -o mode=755 run run
cp /etc/hosts /etc/resolv.conf etc
# The compiler's cache outlasts the system.
mkdir -p "${root%-root}.ccache" var/cache/ccache
mount --bind "${root%-root}.ccache" var/cache/ccache
# After a chroot, the kernel would refuse the user namespaces that tests make.
pivot_root . mnt
umount --lazy /mnt
chown -R "$user" /conclave /var/cache/ccache
# This shell stays, and reaps the orphans.
runuser --login "$user" -c "export PATH=/opt/conclave-tools/bin:\$PATH LANG=C.UTF-8 CCACHE_DIR=/var/cache/ccache ${JOBS:+JOBS=$JOBS}; cd /conclave && $line" &
wait $!
