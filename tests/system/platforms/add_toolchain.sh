#!/usr/bin/env bash
# Runs scripts/toolchain.sh in the Debian that lies in a folder, with this machine's micromamba. It needs root.
#
#   add_toolchain.sh FOLDER [arm64]
set -euo pipefail
root=$1
install -t "$root/usr/local/bin" "$(command -v micromamba)" "$(dirname "$0")/../../../scripts/toolchain.sh"
install -D -m 644 /etc/ssl/certs/ca-certificates.crt "$root/usr/local/share/trusted.pem"
cp /etc/hosts /etc/resolv.conf "$root/etc"
unshare --mount --pid --fork --root="$root" --mount-proc \
  env -i HOME=/root PATH=/usr/local/bin:/usr/sbin:/usr/bin MAMBA_SSL_VERIFY=/usr/local/share/trusted.pem toolchain.sh "${@:2}"
