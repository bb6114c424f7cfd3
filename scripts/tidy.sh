#!/usr/bin/env bash
# clang-format and clang-tidy over every source file; ends after clang-format if that has findings.
set -euo pipefail
cd "$(dirname "$0")/.."
git ls-files '*.cc' '*.h' | xargs clang-format --dry-run --Werror
# clang-tidy looks up each source's flags, and a build in batches lists only the batches'.
cmake -S . -B build-tidy -G Ninja -DCMAKE_BUILD_TYPE=Release -DCONCLAVE_BATCHES=OFF \
  -DCMAKE_DISABLE_PRECOMPILE_HEADERS=ON > /dev/null
ninja -C build-tidy -t targets rule CUSTOM_COMMAND | grep -E '(\.pb|/planted_bugs)\.h$' | xargs ninja -C build-tidy --quiet
# By itself, clang would read the standard library of Debian's GCC, which is too old.
gcc=$(dirname "$(g++ -print-libgcc-file-name)")
git ls-files '*.cc' | xargs -P "$(nproc)" -n 4 clang-tidy-22 --quiet -p build-tidy --extra-arg="--gcc-install-dir=$gcc"
