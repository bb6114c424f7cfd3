#!/bin/sh
# Runs a command as the host "sample", without a machine id and without network cards. A host's state files are valid
# only on the machine that wrote them, so the samples are recorded and read through this script.
#
#   tests/releases/as_sample_host.sh COMMAND...
exec unshare --map-root-user --uts --mount sh -ec '
  hostname sample
  [ ! -e /etc/machine-id ] || mount --bind /dev/null /etc/machine-id
  [ ! -e /sys/class/net ] || mount -t tmpfs none /sys/class/net
  exec "$@"' - "$@"
