#!/bin/sh
# --check: Redis answers.
set -eu
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/common.sh"

redis ping >/dev/null
