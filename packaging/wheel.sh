#!/usr/bin/env bash
# Makes a wheel of the Python package that also carries the programs of the tarball, and so needs glibc 2.34 or later.
#
#   packaging/wheel.sh [BUILD]    builds in BUILD (build-dist); the last line of output is the wheel's path
set -euo pipefail
cd "$(dirname "$0")/.."
build=${1:-build-dist}
packaging/dist.sh "$build"
version=$(sed -n 's/^CMAKE_PROJECT_VERSION:STATIC=//p' "$build/CMakeCache.txt")
# The manual installs "conclave-*.whl", which must match only the new wheel.
rm -f "$build"/conclave-*.whl
python3 -B python/wheel_builder.py "$build" "$build/conclave-$version-linux-$(uname -m)" "manylinux_2_34_$(uname -m)"
