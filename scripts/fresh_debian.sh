#!/usr/bin/env bash
# Installs a minimal Debian into a folder, from the mirror that this machine uses. It needs root.
#
#   scripts/fresh_debian.sh CODENAME FOLDER PACKAGE,...      does nothing if FOLDER exists
set -euo pipefail
codename=$1 folder=$2 packages=$3
if [ -d "$folder" ]; then exit; fi
# shellcheck disable=SC2016  # apt expands it
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n '/^http/{p;q}' || true)
rm -rf --one-file-system "$folder.unfinished"
mkdir -p "$folder.unfinished"
# debootstrap may leave /proc mounted, whose copy would fill the disk. This way its mounts end with it.
unshare --mount debootstrap --variant=minbase --include="$packages" "$codename" "$folder.unfinished" ${mirror:+"$mirror"} \
  > "$folder.log" || {
  tail "$folder.log" >&2
  exit 1
}
mv "$folder.unfinished" "$folder"
