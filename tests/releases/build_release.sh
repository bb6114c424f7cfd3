#!/usr/bin/env bash
# Builds the programs of a commit from this repository's history, once.
#
#   tests/releases/build_release.sh COMMIT FOLDER      makes FOLDER/conclave and FOLDER/conclaved
set -euo pipefail
commit=$1
mkdir -p "$2"
folder=$(realpath "$2")
if [ -x "$folder/conclave" ] && [ -x "$folder/conclaved" ]; then exit; fi
cd "$(dirname "$0")/../.."
git cat-file -e "$commit^{commit}" || {
  echo "build_release: this clone lacks commit $commit; get it with git fetch --unshallow" >&2
  exit 1
}
source=$folder/source
rm -rf "$source"
mkdir "$source"
git archive "$commit" | tar -x -C "$source"
# The releases make every warning an error, and a newer compiler has new warnings. It also has a newer C++ runtime than
# the machines that tests copy these programs to.
cmake -S "$source" -B "$source/build" -G Ninja -DBUILD_TESTING=OFF -DCMAKE_CXX_FLAGS=-w \
  -DCMAKE_EXE_LINKER_FLAGS='-static-libstdc++ -static-libgcc' > /dev/null
ninja -C "$source/build" -j "${JOBS:-$(nproc)}" --quiet conclave conclaved
mv "$source/build/bin/conclave" "$source/build/bin/conclaved" "$folder"
rm -r "$source"
