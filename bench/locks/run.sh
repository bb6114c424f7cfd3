#!/usr/bin/env bash
# Starts a fresh cluster, runs lock-load on it, and adds the servers' processor time to each round.
#
#   bench/locks/run.sh MEMBERS SECONDS ROUND...      bench/locks/run.sh 3 1 lock:1 lock:16 semaphore:16:4
#
# SERVER names another server with etcd's flags. LOAD is another command, such as a twin, or lock-load under a profiler.
# DATA is the folder below which the servers keep their data.
set -euo pipefail
bin=$(dirname "$0")/../../build/bin
members=$1 seconds=$2
shift 2
read -ra load <<< "${LOAD:-$bin/lock-load}"
data=$(mktemp -d "${DATA:-$bin/..}/lock-load-XXXXXX")
pids=()
trap '{ kill -KILL "${pids[@]}"; wait; } 2>/dev/null; rm -r "$data"' EXIT

is_open() { (: < "/dev/tcp/127.0.0.1/$1") 2>/dev/null; }
ports=()
for ((port = 10000 + RANDOM % 20000; ${#ports[@]} < 2 * members; ++port)); do
  is_open "$port" || ports+=("$port")
done
cluster=
for ((i = 0; i < members; ++i)); do cluster+=,m$i=http://127.0.0.1:${ports[members + i]}; done
for ((i = 0; i < members; ++i)); do
  client=http://127.0.0.1:${ports[i]} peer=http://127.0.0.1:${ports[members + i]}
  "${SERVER:-$bin/conclaved}" --name="m$i" --data-dir="$data/$i" --log-level=error --initial-cluster="${cluster#,}" \
    --listen-client-urls="$client" --advertise-client-urls="$client" \
    --listen-peer-urls="$peer" --initial-advertise-peer-urls="$peer" 2> "$data/$i.log" &
  pids+=($!)
done

# The leader comes first, so that a lone contender talks to it.
leader=
for _ in {1..200}; do
  sleep 0.05
  for port in "${ports[@]:0:members}"; do
    if [[ $(curl -s "http://127.0.0.1:$port/metrics") == *$'\netcd_server_is_leader 1'* ]]; then leader=$port; fi
  done
  [ -z "$leader" ] || break
done
[ -n "$leader" ] || { cat "$data"/*.log >&2; exit 1; }
endpoints=127.0.0.1:$leader
for port in "${ports[@]:0:members}"; do [ "$port" = "$leader" ] || endpoints+=,127.0.0.1:$port; done

# Sets `ticks` to the servers' processor time, in hundredths of a second.
read_ticks() {
  ticks=0
  for pid in "${pids[@]}"; do
    read -ra fields < "/proc/$pid/stat"
    ticks=$((ticks + fields[13] + fields[14]))
  done
}
for round in "$@"; do echo "$endpoints $round"; done | "${load[@]}" load "$seconds" 0.2 | while read -r line; do
  case $line in
    begin) read_ticks && before=$ticks ;;
    end) read_ticks ;;
    done) ;;
    *counted=*)
      counted=${line#*counted=}
      echo "$line server_cpu_us=$(((ticks - before) * 10000 / ${counted%% *}))"
      ;;
    *) echo "$line" ;;
  esac
done
