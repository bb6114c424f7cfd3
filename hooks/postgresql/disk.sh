# shellcheck shell=bash disable=SC2034  # The hooks use the variables.
# Detects a disk that is full or hangs. With such a disk, PostgreSQL still answers queries from its cache, but commits nothing.

# A disk that completes no write for this long has failed. A file system that is frozen for a snapshot resumes sooner.
DISK_TIMEOUT_S=30
DISK_WARNING_S=10
DISK_INTERVAL_S=5
# On a server with one disk, the full `probe_disks` runs only this often. In between, the probe is a single write, which is skipped
# while the server's WAL position advances.
WHOLE_PROBE_INTERVAL_S=20
# A server is "at rest" once its WAL position has not changed for this long. It is then probed less often, since it writes and commits nothing.
REST_AFTER_S=12
PROBE_INTERVAL_AT_REST_S=45
# The usual size of a WAL file.
DISK_RESERVE_KB=16384

# Runs the command after $1, and kills all its processes after $1 seconds, so that none of them writes when the disk works again.
unless_disk_hangs() {
  local output job result=1
  exec {output}< <(
    set -m
    { if "${@:2}" >&2; then echo "status 0"; else echo "status 1"; fi; } < /dev/null &
    echo "job $!"
  )
  local word value
  while read -r -t "$1" -u "$output" word value; do
    if [[ $word == job ]]; then job=$value; else result=$value && break; fi
  done
  exec {output}<&-
  [[ $word == status || -z ${job:-} ]] || kill -KILL -- "-$job" 2> /dev/null || true
  return "$result"
}

# Sets `disks` to a directory on each of the server's disks.
list_disks() {
  local each
  disks=("$state")
  for each in "$data"/pg_tblspc/*/PG_"$version"_*; do
    if [[ -e $each ]]; then disks+=("$each"); fi
  done
  if [[ -L $data/pg_wal ]] || mountpoint -q "$data/pg_wal"; then disks+=("$data/pg_wal"); fi
}

# Reports the data directories and tablespaces that move_aside has saved. A saved tablespace lies beside the live tablespace.
note_saved_directories() {
  local link paths=("$data".saved-*)
  for link in "$data"/pg_tblspc/*; do
    if [[ -L $link ]] && cd -P "$link" 2> /dev/null; then paths+=("$PWD".saved-*) && cd /; fi
  done
  note_saved "${paths[@]}"
}

# Writes to each of the server's disks, and prints one line: `ok COUNT`, `full DIRECTORY` or `failed CAUSE`. The test file is named
# pgsql_tmp*, so that base backups skip it.
probe_disks() {
  local directory said disks
  list_disks
  for directory in "${disks[@]}"; do
    said=$(exec stat -fc '%a * %S / 1024' "$directory/" 2> /dev/null) || continue
    if ((said < DISK_RESERVE_KB)); then
      echo "full ${directory%.conclave}"
      return
    fi
    said=$(exec_write "$directory") || true
    if means_broken_disk "$said"; then
      echo "failed ${said%%$'\n'*}"
      return
    fi
  done
  echo "ok ${#disks[@]}"
}

# Replaces the shell with a write to the directory $1, which prints only an error.
exec_write() { LC_ALL=C exec "${as_owner[@]}" dd of="$1/pgsql_tmp.conclave" conv=notrunc,fdatasync status=none 2>&1 <<< ''; }
means_broken_disk() { [[ $1 == *'Input/output error'* || $1 == *'Read-only file system'* ]]; }

# Prints a line for the report, or nothing. $1 is the last result of `probe_disks`, $2 the seconds for which the next result
# is overdue, and $3 the seconds for which the server's position has stood still. Pure.
judge_disks() {
  if [[ $1 == failed* ]]; then
    echo "error cannot write to its disk: ${1#* }"
  elif (($2 >= DISK_TIMEOUT_S && $3 >= DISK_WARNING_S)); then
    echo "error its disk hangs, and has completed no write for $DISK_TIMEOUT_S s"
  elif (($2 >= DISK_WARNING_S)); then
    echo "warning its disk hangs or is very slow [disk_slow]"
  elif [[ $1 == full* ]]; then
    echo "warning the disk of ${1#* } is full; free some space [disk_full]"
  fi
}

# Probes the disks in the background for the monitor. Sets `disk_report` (the output of `judge_disks`) and `is_at_rest`. Call read_clock first.
prober='' probed_at=-$DISK_INTERVAL_S whole_probe_at=0 probed=ok still_at='' still_since=0
watch_disks() {
  local said waited_s=0
  if [[ ${position:-} != "$still_at" ]]; then still_at=$position still_since=$now; fi
  is_at_rest=$((now - still_since >= REST_AFTER_S))
  if [[ -n $prober ]] && read -r -t 0 -u "$prober"; then
    read -r -u "$prober" said || true
    if [[ $said == ok* || $said == full* || $said == failed* ]]; then
      probed=$said
    elif means_broken_disk "$said"; then
      probed="failed $said"
    elif [[ $probed != ok* ]]; then
      probed=ok
    fi
    exec {prober}<&-
    prober=
  elif [[ -n $prober ]]; then
    waited_s=$((now - probed_at))
  elif ((now < probed_at + DISK_INTERVAL_S)); then
    :
  elif [[ $probed != 'ok 1' ]] || ((now - whole_probe_at >= (is_at_rest ? PROBE_INTERVAL_AT_REST_S : WHOLE_PROBE_INTERVAL_S))); then
    exec {prober}< <(probe_disks < /dev/null)
    probed_at=$now whole_probe_at=$now
  elif ((now - still_since >= 2)) && [[ $is_at_rest == 0 || ${role:-} != follower ]]; then
    exec {prober}< <(exec_write "$state")
    probed_at=$now
  fi
  disk_report=
  [[ $probed == ok* && $waited_s == 0 ]] || disk_report=$(judge_disks "$probed" "$waited_s" $((now - still_since)))
}
