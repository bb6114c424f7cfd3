#!/usr/bin/env bash
# Fails if a program would start only where the compiler's C++ runtime is installed, or would look for libraries in a
# folder of the machine that has built it.
#
#   packaging/check_runtime.sh PROGRAM...
set -euo pipefail
for program in "$@"; do
  headers=$(objdump -p "$program")
  if grep -E '^ +(R(UN)?PATH |NEEDED +libstdc\+\+)' <<< "$headers" >&2; then
    echo "$program depends on this machine's compiler; link it with -static-libstdc++ -static-libgcc, and without a run path" >&2
    exit 1
  fi
done
