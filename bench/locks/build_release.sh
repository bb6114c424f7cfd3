#!/usr/bin/env bash
# Builds a release's server from this repository's history, and today's lock-load against that release's library.
# The release can thus run rounds that were written after it. Without the commit, FOLDER is not made.
#
#   bench/locks/build_release.sh COMMIT FOLDER      makes conclaved and lock-load in FOLDER/build/bin
set -euo pipefail
commit=$1
folder=$(realpath -m "$2")
cd "$(dirname "$0")/../.."
if [ ! -d "$folder" ]; then
  if ! git cat-file -e "$commit^{commit}" 2> /dev/null; then
    echo "bench: this clone lacks commit $commit, so the last release is left out; get it with git fetch --unshallow" >&2
    exit
  fi
  echo "bench: building the last release, to compare with (some minutes the first time)"
  rm -rf "$folder.new"
  mkdir -p "$folder.new"
  git archive "$commit" | tar -x -C "$folder.new"
  mv "$folder.new" "$folder"
fi
source=bench/locks/lock_load.cc
cmp -s "$source" "$folder/$source" || cp "$source" "$folder/$source"
cd "$folder"
cmake --preset "${PRESET:-default}" -B build -DCONCLAVE_WERROR=OFF > /dev/null
ninja -C build -j "${JOBS:-$(nproc)}" --quiet conclaved lock-load
