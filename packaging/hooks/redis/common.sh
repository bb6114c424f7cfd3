# shellcheck shell=sh disable=SC2034  # The hooks use the variables.
# What the hooks share. docs/redis.md lists the variables.

fail() {
  printf 'redis: %s\n' "$*" >&2
  exit 1
}

# Sets `host` and `port` from $1. Anybody who may campaign chooses a VALUE, so only an address is accepted.
parse_address() {
  host=${1%:*} port=${1##*:}
  host=${host#\[}
  host=${host%\]}
  case $host in '' | -* | *[!0-9A-Za-z.:_-]*) port= ;; esac
  case $port in '' | *[!0-9]*) fail "a candidate's VALUE must be HOST:PORT" ;; esac
}

# Fails if Redis answers with an error, or not at all.
redis() {
  timeout --foreground 3 redis-cli -e -p "$REDIS_PORT" "$@"
}

# Prints the field $2 of the answer $1 to INFO.
field() { printf '%s\n' "$1" | tr -d '\r' | sed -n "s/^$2://p"; }

command -v redis-cli >/dev/null || fail "redis-cli is not in PATH"
if [ -z "${REDIS_PORT:-}" ]; then
  parse_address "${CONCLAVE_VALUE:-localhost:6379}"
  REDIS_PORT=$port
fi
