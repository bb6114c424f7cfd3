# shellcheck shell=sh
# What the hooks share. REDIS_PORT is the port of the Redis on this machine.

# Fails if Redis answers with an error, or not at all.
redis() {
  timeout --foreground 3 redis-cli -e -p "${REDIS_PORT:-6379}" "$@"
}
