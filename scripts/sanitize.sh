#!/usr/bin/env bash
# Builds and runs tests under a sanitizer.
#
#   scripts/sanitize.sh asan        AddressSanitizer and UBSan, the tests labelled core
#   scripts/sanitize.sh asan all    the same for every test without the label long
#   scripts/sanitize.sh tsan        ThreadSanitizer, the same but for the simulations, which have one thread
#                                   (Debian's gRPC is not instrumented)
set -euo pipefail
cd "$(dirname "$0")/.."
jobs=${JOBS:-$(nproc)}
kind=${1:-}
case "$kind" in
  asan) sanitizer=address ;;
  tsan) sanitizer=thread ;;
  *)
    echo "usage: scripts/sanitize.sh asan [all] | tsan" >&2
    exit 2
    ;;
esac
if [ "${2:-core}" = all ]; then
  target=all
  select=(-LE long)
else
  target=core_tests
  select=(-L core)
fi
if [ "$kind" = tsan ]; then select+=(-LE sim); fi
cmake -S . -B "build-$kind" -G Ninja -DCMAKE_BUILD_TYPE=RelWithDebInfo \
  -DCONCLAVE_SANITIZE=$sanitizer -DCONCLAVE_PEERS_DIR="$PWD/build/peers/usr/bin" > /dev/null
# The chaos test looks for its partners in the build folder.
ln -sfn ../build/peers "build-$kind/peers"
ninja -C "build-$kind" -j "$jobs" $target
export LSAN_OPTIONS="suppressions='$PWD/tests/lsan_suppressions.txt':print_suppressions=0"
TEST_JOBS=$jobs scripts/run_tests.py "build-$kind" "${select[@]}"
