# shellcheck shell=sh
# What the hooks share. REDIS_PORT is the port of the Redis on this machine.

# Fails if Redis answers with an error, or not at all.
redis() {
  timeout --foreground 2 redis-cli -e -p "${REDIS_PORT:-6379}" "$@"
}

# Prints what `INFO replication` has under the name $1.
replication() {
  redis info replication | tr -d '\r' | sed -n "s/^$1://p" | grep .
}
