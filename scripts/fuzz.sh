#!/usr/bin/env bash
# Lets clang's fuzzer loose on a parser of what strangers send (tests/unit/fuzz/parsers.h).
#
#   scripts/fuzz.sh http1 | http2 | grpc | web | values | etcd_snapshot | bridge_http [SECONDS]    600 by default
#
# What it learns is kept in build-fuzz/corpus, and it goes on from there. An input that breaks a promise is kept in
# build-fuzz: mend the fault, and add the input to tests/unit/fuzz/corpus, which the tests replay.
set -euo pipefail
cd "$(dirname "$0")/.."
parser=${1:-}
seconds=${2:-600}
if [ ! -d "tests/unit/fuzz/corpus/$parser" ] || [ -z "$parser" ]; then
  echo "usage: scripts/fuzz.sh $(ls tests/unit/fuzz/corpus | paste -sd'|') [SECONDS]" >&2
  exit 2
fi
bytes_max=4096
if [ "$parser" = etcd_snapshot ]; then bytes_max=65536; fi
scripts/setup.sh fuzz
# By itself, clang would use the standard library of Debian's GCC, which is too old.
gcc=$(dirname "$(g++ -print-libgcc-file-name)")
cmake -S . -B build-fuzz -G Ninja -DCMAKE_BUILD_TYPE=Release -DCMAKE_C_COMPILER=clang-22 -DCMAKE_CXX_COMPILER=clang++-22 \
  -DCMAKE_CXX_FLAGS="--gcc-install-dir=$gcc" -DCMAKE_EXE_LINKER_FLAGS="-Wl,-rpath,$gcc" -DCONCLAVE_SANITIZE=fuzzer > /dev/null
ninja -C build-fuzz -j "${JOBS:-$(nproc)}" --quiet fuzzer
mkdir -p "build-fuzz/corpus/$parser"
CONCLAVE_PARSER=$parser exec build-fuzz/bin/fuzzer "build-fuzz/corpus/$parser" "tests/unit/fuzz/corpus/$parser" \
  -max_total_time="$seconds" -max_len="$bytes_max" -timeout=60 -rss_limit_mb=1024 -print_final_stats=1 \
  -artifact_prefix="build-fuzz/$parser-"
