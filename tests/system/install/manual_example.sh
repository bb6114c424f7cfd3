#!/usr/bin/env bash
# Prints the manual's C++ example as locker/main.cc includes it: with a variable in the place of the endpoint.
set -euo pipefail
example=$(awk '/^```cpp$/ {inside = 1; next} /^```$/ && inside {exit} inside' "$(dirname "$0")/../../../docs/library.md")
if [[ $example != *'endpoints = {"127.0.0.1:2379"}'* ]]; then
  echo "docs/library.md has lost its C++ example, or the endpoint in it" >&2
  exit 1
fi
printf '%s\n' "${example/'"127.0.0.1:2379"'/endpoint}"
