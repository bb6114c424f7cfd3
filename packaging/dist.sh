#!/usr/bin/env bash
# Makes a tarball of both programs. They are linked statically except for glibc. If they are built on Debian 12, glibc 2.34
# (August 2021) is enough. A later system may raise that, so the script says which version the programs need.
#
#   packaging/dist.sh [BUILD]    builds in BUILD (build-dist); the last line of output is the tarball's path
set -euo pipefail
cd "$(dirname "$0")/.."
build=${1:-build-dist}
cmake -S . -B "$build" -G Ninja -DCMAKE_BUILD_TYPE=Release -DCONCLAVE_STANDALONE=ON -DBUILD_TESTING=OFF
ninja -C "$build" -j "${JOBS:-$(nproc)}" conclaved conclave

version=$(sed -n 's/^CMAKE_PROJECT_VERSION:STATIC=//p' "$build/CMakeCache.txt")
name=conclave-$version-linux-$(uname -m)
rm -rf "${build:?}/$name"
mkdir -p "$build/$name"
for program in conclaved conclave; do strip -o "$build/$name/$program" "$build/bin/$program"; done
packaging/check_runtime.sh "$build/$name"/conclave{,d}
glibc=$(packaging/needed_glibc.sh "$build/$name"/conclave{,d})
echo "dist: the programs need glibc $glibc or later"
packaging/documents.sh "$build/$name"
cp -rL LICENSE hooks packaging/{systemd,monitoring,needrestart} "$build/$name"
tar -C "$build" --owner=0 --group=0 --numeric-owner --sort=name -czf "$build/$name.tar.gz" "$name"
echo "$build/$name.tar.gz"
