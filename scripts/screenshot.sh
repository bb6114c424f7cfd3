#!/usr/bin/env bash
# Writes docs/console.png, the README's picture of the console. Needs `make build` and `scripts/setup.sh test`.
set -euo pipefail
cd "$(dirname "$0")/.."
CONCLAVE_BIN=$PWD/build/bin CONCLAVE_PEERS=$PWD/build/peers/usr/bin PYTHONPATH=tests/system/console:tests/support \
  python3 -B -m unittest screenshot.Picture
