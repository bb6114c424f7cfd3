#!/usr/bin/env bash
# Runs parts of the long tests: those of tests/long_parts.txt, and the sanitizers. See `make check-long`.
#
#   scripts/check_long.sh                  lists the parts
#   scripts/check_long.sh BUILD [PART...]  runs these parts, or all; one that fails does not stop the others
set -euo pipefail
cd "$(dirname "$0")/.."

# A partner that is missing fails its tests.
export TEST_PLATFORM=long
# The parts of the chaos test share out one week's events, even if the week ends meanwhile.
export CONCLAVE_CHAOS_WEEK=${CONCLAVE_CHAOS_WEEK:-$(date -u +%G-W%V)}

all_parts() {
  grep -o '^[^# ]\+' tests/long_parts.txt
  printf '%s\n' asan tsan
}

run_part() {
  local jobs pattern
  if [ "$1" = asan ]; then
    scripts/sanitize.sh asan all
  elif [ "$1" = tsan ]; then
    scripts/sanitize.sh tsan
  elif read -r _ jobs pattern < <(awk -v part="$1" '$1 == part' tests/long_parts.txt); then
    TEST_JOBS=$jobs scripts/run_tests.py "$build" -L long -R "$pattern"
  else
    echo "There is no part '$1'. The parts are: $(all_parts | xargs)" >&2
    return 1
  fi
}

if [ $# -eq 0 ]; then
  all_parts
  exit
fi
build=$1
parts=("${@:2}")
if [ ${#parts[@]} -eq 0 ]; then mapfile -t parts < <(all_parts); fi
results=()
status=0
for part in "${parts[@]}"; do
  SECONDS=0
  verdict=passed
  run_part "$part" || verdict=FAILED status=1
  results+=("$part: $verdict after $SECONDS s")
done
printf '%s\n' "${results[@]}"
exit "$status"
