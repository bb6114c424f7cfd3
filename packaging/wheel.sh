#!/usr/bin/env bash
# Makes a wheel of the Python package that also carries the programs of the tarball. Its tag names the glibc that they need.
#
#   packaging/wheel.sh [BUILD]    builds in BUILD (build-dist); the last line of output is the wheel's path
set -euo pipefail
cd "$(dirname "$0")/.."
build=${1:-build-dist}
packaging/dist.sh "$build"
version=$(sed -n 's/^CMAKE_PROJECT_VERSION:STATIC=//p' "$build/CMakeCache.txt")
# The manual installs "conclave-*.whl", which must match only the new wheel.
rm -f "$build"/conclave-*.whl
programs=$build/conclave-$version-linux-$(uname -m)
glibc=$(packaging/needed_glibc.sh "$programs"/conclave{,d})
python3 -B python/wheel_builder.py "$build" "$programs" "manylinux_${glibc/./_}_$(uname -m)"
