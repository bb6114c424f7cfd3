#!/bin/sh
# --check: Redis answers, and has run for five seconds. One that was restarted has forgotten its role,
# so it must fail --fall checks in a row, however quickly it is back.
set -eu
# shellcheck source-path=SCRIPTDIR
. "${0%/*}/common.sh"

redis ping >/dev/null
info=$(redis info server)
seconds=${info#*uptime_in_seconds:}
[ "${seconds%%[!0-9]*}" -ge 5 ]
