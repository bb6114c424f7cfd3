# shellcheck shell=bash disable=SC2034,SC2154  # server.sh sets some variables, and the hooks use the others.
# Reads the write-ahead log (WAL) on disk, which also works while the server is stopped.

# Turns a position such as 1/6B374D48 into a number of bytes.
bytes_of() {
  [[ $1 =~ ^([0-9A-F]{1,8})/([0-9A-F]{1,8})$ ]] || fail "${1@Q} is not a position in the WAL"
  echo $((16#${BASH_REMATCH[1]} << 32 | 16#${BASH_REMATCH[2]}))
}

lsn_of() { printf '%X/%X\n' $(($1 >> 32)) $(($1 & 0xFFFFFFFF)); }

# Prints the path of the latest timeline's file with the position $1. Call read_control first.
wal_file_at() {
  local name files size=${control[Bytes per WAL segment]}
  printf -v name %08X%08X $(($1 >> 32)) $((($1 & 0xFFFFFFFF) / size))
  files=("$data"/pg_wal/????????"$name")
  echo "${files[-1]}"
}

# Prints a position near the end of the WAL: a page before what a standby has replayed, or else the last checkpoint.
near_end() {
  local position=
  if is_running && [[ $status == ready ]]; then position=$(sql 'SELECT pg_last_wal_replay_lsn() - 8192' 2> /dev/null) || true; fi
  echo "${position:-${control[Latest checkpoint location]:-}}"
}

# Prints the last record of the WAL file $1. Further arguments are for pg_waldump.
last_record_in() { LC_ALL=C run "$bin/pg_waldump" "${@:2}" "$1" 2> /dev/null | tail -n 1 || true; }

# Sets `timeline`, `last_start` and `last_end` from the last complete record, and `segment_size`. Call read_control first.
read_last_record() {
  local files=() pages=() i name record length
  local pattern='tot\): *[0-9]+/ *([0-9]+),.* lsn: ([0-9A-F/]+), prev'
  # A clone or a rewind may move the directory away meanwhile. The caller reports the failure in its own words.
  mapfile -t files < <(run find "$data/pg_wal/" -maxdepth 1 -regextype egrep -regex '.*/[0-9A-F]{24}' 2> /dev/null | LC_ALL=C sort -r)
  ((${#files[@]} > 0)) || return 1
  segment_size=${control[Bytes per WAL segment]:-}
  [[ $segment_size =~ ^[0-9]+$ ]] || return 1
  # A file that waits to be reused has a future name, but its first page still carries an old position.
  mapfile -t pages < <(run head -qc 16 "${files[@]}" 2> /dev/null | od -An -v -w16 -tu8)
  for i in "${!pages[@]}"; do
    name=${files[i]##*/}
    ((${pages[i]##* } == (16#${name:8:8} << 32) + 16#${name:16} * segment_size)) || continue
    # A whole file takes some tenths of a second to decode, and a failover waits for that.
    record=$(last_record_in "${files[i]}" --start "$(near_end)")
    [[ $record =~ $pattern ]] || record=$(last_record_in "${files[i]}")
    [[ $record =~ $pattern ]] || continue
    timeline=$((16#${name:0:8})) length=${BASH_REMATCH[1]}
    last_start=$(bytes_of "${BASH_REMATCH[2]}")
    # Each further page of 8 kB begins with a header of 24 bytes, and records are padded to 8 bytes.
    local further_pages=$(((last_start % 8192 + length - 1) / 8192))
    last_end=$(((last_start + length + further_pages * 24 + 7) & ~7))
    if [[ $record == *'desc: SWITCH'* ]]; then last_end=$(((last_end + segment_size - 1) & -segment_size)); fi
    return 0
  done
  return 1
}

# Whether a transaction has ended at or after the position $1 on our timeline. If the WAL cannot tell, the answer is yes.
has_commits_since() {
  local records
  records=$(run "$bin/pg_waldump" -p "$data/pg_wal" -t "$timeline" -s "$1" 2> /dev/null |
    awk '$2 == "Transaction" { exit } { count++ } END { if ($2 != "Transaction") print count + 0 }') || true
  [[ ${records:-0} == 0 ]]
}

# Two servers that are promoted without knowing of each other choose the same number for their new timelines, and may
# even branch off at the same position. PostgreSQL copies the present timeline's history into the new one, so a comment
# that is added before the promotion tells the two apart.
sign_next_timeline() {
  local file earlier=
  file=$(run find "$data/pg_wal/" -maxdepth 1 -name '????????.history' | LC_ALL=C sort | tail -n 1)
  if [[ -n $file ]]; then earlier=$(run cat "$file")$'\n'; fi
  write_file "${file:-$data/pg_wal/00000001.history}" <<< "$earlier# promotion $(< /proc/sys/kernel/random/uuid)"
}

# Reduces a history file to its entries and signatures. A signature without an entry is of no timeline yet.
entries_of() {
  awk '/^# promotion/ { pending = pending $0 "\n" } /^[0-9]/ { printf "%s%s %s\n", pending, $1, $2; pending = "" }'
}

# A condition on the row `startup` of pg_stat_activity: the replay waits for a query.
STARTUP_WAITS_FOR_QUERY="(startup.wait_event_type IN ('Lock', 'BufferPin') OR startup.wait_event LIKE 'RecoveryConflict%')"

# A standby that has just started may have more WAL on its disk than it has replayed. It has reached the end once it
# has asked for more. Until then, this expression is null.
POSITION="CASE WHEN NOT pg_is_in_recovery() THEN pg_current_wal_flush_lsn()
  WHEN pg_last_wal_receive_lsn() IS NOT NULL
    OR EXISTS (SELECT FROM pg_stat_activity WHERE wait_event = 'RecoveryRetrieveRetryInterval')
  THEN greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn()) END - '0/0'"

# How much of the WAL up to that position a standby has yet to replay.
REPLAY_LAG="CASE WHEN pg_is_in_recovery() THEN greatest(pg_last_wal_receive_lsn() - pg_last_wal_replay_lsn(), 0) ELSE 0 END"

# Whether the timeline $1 branches off, at the position $2, right after the checkpoint of a shutdown. Its first file begins
# with a copy of that WAL. The record is shorter than 200 bytes. Call read_control first.
follows_shutdown() {
  local fork from size=${control[Bytes per WAL segment]}
  fork=$(bytes_of "$2")
  from=$((fork & -size))
  if ((from < fork - 200)); then from=$((fork - 200)); fi
  [[ $(run "$bin/pg_waldump" -p "$data/pg_wal" -t "$1" -s "$(lsn_of "$from")" -e "$2" 2> /dev/null | tail -n 1) == *CHECKPOINT_SHUTDOWN* ]]
}
