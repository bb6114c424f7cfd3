# shellcheck shell=bash disable=SC2034  # The hooks use the variables.
# Reads the write-ahead log (WAL) on disk, which also works while the server is stopped.
# shellcheck source-path=SCRIPTDIR
. "${BASH_SOURCE[0]%/*}/positions.sh"

# Prints the path of the latest timeline's file with the position $1. $2 is the size of a segment.
wal_file_at() {
  local files=("$data"/pg_wal/????????"$(segment_name "$1" "$2")")
  echo "${files[-1]}"
}

# Prints a position near the end of the WAL: a page before what a standby has replayed, or else the last checkpoint.
near_end() {
  local position=
  if is_running && [[ $status == ready ]]; then position=$(sql 'SELECT pg_last_wal_replay_lsn() - 8192' 2> /dev/null) || true; fi
  echo "${position:-${control[Latest checkpoint location]:-}}"
}

# Prints the last record of the WAL file $1. Further arguments are for pg_waldump, and may name an earlier file to begin with.
last_record_in() { LC_ALL=C run "$bin/pg_waldump" "${@:2}" "$1" 2> /dev/null | tail -n 1 || true; }

# Lowers `position` to the end of the last complete record. A running server often flushes its WAL up to a page boundary in the middle
# of a record. A crash discards the partial record, and the election would mistake the lower position for lost data.
# Call read_control first.
discount_torn_record() {
  local segment_size=${control[Bytes per WAL segment]} span=16384 from file start last_start last_end
  may_be_torn "$position" || return 0
  file=$(wal_file_at $((position - 1)) "$segment_size") start=$(((position - 1) & -segment_size))
  file=${file##*/}
  [[ $file != '?'* ]] || return 0
  # No record is longer than 1 GiB.
  while ((span <= 1 << 30)); do
    from=$((position > span ? position - span : 0))
    # pg_waldump would wait 5 s for a file that is missing.
    [[ $(wal_file_at "$from" "$segment_size") == */"${file:0:8}"[0-9A-F]* ]] || from=$start span=$((1 << 30))
    if parse_record "$(LC_ALL=C run "$bin/pg_waldump" -p "$data/pg_wal" -t "$((16#${file:0:8}))" -s "$(lsn_of "$from")" \
      -e "$(lsn_of "$position")" 2> /dev/null | tail -n 1)" "$segment_size"; then
      position=$last_end
      return
    fi
    span=$((span * 4))
  done
}

# After an orderly shutdown of a primary, the control file points at the last record. $1 is the size of a segment.
read_shutdown_record() {
  local records
  had_state '^shut down$' || return 1
  timeline=${control["Latest checkpoint's TimeLineID"]}
  records=$(LC_ALL=C exec "${as_owner[@]}" "$bin/pg_waldump" -p "$data/pg_wal" -t "$timeline" -n 2 \
    -s "${control[Latest checkpoint location]}" 2> /dev/null) || true
  [[ $records != *$'\n'* ]] && parse_record "$records" "$1"
}

# Sets `timeline`, `last_start` and `last_end` from the last complete record. Call read_control first.
# shellcheck disable=SC2120  # The argument counts its own retries.
read_last_record() {
  local files=() pages=() i name start newest='' segment_size=${control[Bytes per WAL segment]:-}
  [[ $segment_size =~ ^[0-9]+$ ]] || return 1
  if read_shutdown_record "$segment_size"; then return; fi
  # A clone or a rewind may move the directory away meanwhile. The caller reports the failure in its own words.
  for name in "$data"/pg_wal/????????????????????????; do
    if [[ ${name: -24} != *[!0-9A-F]* && -s $name ]]; then files+=("$name"); fi
  done
  ((${#files[@]} > 0)) || return 1
  # A file that waits to be reused has a future name, but its first page still carries an old position.
  mapfile -t pages < <(run head -qc 16 "${files[@]}" 2> /dev/null | od -An -v -w16 -tu8)
  # Retry if a file was removed meanwhile, because `pages` would then no longer line up with `files`.
  ((${#pages[@]} == ${#files[@]})) || { ((${1:-0} < 3)) && read_last_record $((${1:-0} + 1)); return; }
  start=$(near_end)
  for ((i = ${#pages[@]} - 1; i >= 0; i--)); do
    name=${files[i]##*/}
    file_begins_at "$name" "${pages[i]##* }" "$segment_size" || continue
    # Try from `start` first, because decoding a whole file takes some tenths of a second, and delays a failover. The last record may
    # end in a later file, in which no record begins.
    [[ $newest == */"${name:0:8}"???????????????? ]] || newest=${files[i]}
    parse_record "$(last_record_in "$newest" --start "$start" "${files[i]}")" "$segment_size" ||
      parse_record "$(last_record_in "$newest" "${files[i]}")" "$segment_size" || continue
    timeline=$((16#${name:0:8}))
    return 0
  done
  return 1
}

# Sets `position`, `replay_lag`, and `received` for discount_switches, without asking the server. Call read_control first.
read_position_on_disk() {
  read_last_record || return
  derive_position "$last_end" "${control[Database cluster state]:-}" "${control["Latest checkpoint's REDO location"]:-}"
}

# Whether a transaction has ended at or after the position $1 on our timeline. If the WAL cannot tell, the answer is yes.
has_commits_since() {
  local records
  records=$(run "$bin/pg_waldump" -p "$data/pg_wal" -t "$timeline" -s "$1" 2> /dev/null |
    awk '$2 == "Transaction" { exit } { count++ } END { if ($2 != "Transaction") print count + 0 }') || true
  [[ ${records:-0} == 0 ]]
}

# Adds a unique comment, the signature, to the timeline's history before a promotion. Two servers that are promoted independently
# choose the same timeline number, and may even branch off at the same position. PostgreSQL copies the comment into the new timeline's
# history, which tells the two timelines apart. $1 may add a word to the comment.
# shellcheck disable=SC2120  # restore.sh gives the argument.
sign_next_timeline() {
  local file uuid earlier=
  find_last_history
  if [[ -e $file ]]; then earlier=$(exec "${as_owner[@]}" cat "$file")$'\n'; fi
  read -r uuid < /proc/sys/kernel/random/uuid
  write_file "$file" <<< "$earlier# promotion $uuid${1:+ $1}"
}

# Sets `file` to the latest timeline's history file. The first timeline has a history file only after sign_next_timeline has run.
find_last_history() {
  local each
  file=$data/pg_wal/00000001.history
  for each in "$data"/pg_wal/????????.history; do
    if [[ -e $each ]]; then file=$each; fi
  done
}

# Prints only the entries of a history file and the comments of sign_next_timeline. A comment that no entry follows is dropped.
entries_of() {
  local first second rest pending=
  while read -r first second rest || [[ -n $first ]]; do
    if [[ "$first $second" == '# promotion' ]]; then
      pending+="# promotion $rest"$'\n'
    elif [[ $first == [0-9]* ]]; then
      echo "$pending$first $second"
      pending=
    fi
  done
}

# A condition on the row `startup` of pg_stat_activity: the replay waits for a query.
STARTUP_WAITS_FOR_QUERY="(startup.wait_event_type IN ('Lock', 'BufferPin') OR startup.wait_event LIKE 'RecoveryConflict%')"

# The server's WAL position in bytes. A standby that has just started may have more WAL on its disk than it has replayed. So the
# position is null until the standby has replayed its local WAL and asked for more.
POSITION="CASE WHEN NOT pg_is_in_recovery() THEN pg_current_wal_flush_lsn()
  WHEN pg_last_wal_receive_lsn() IS NOT NULL
    OR EXISTS (SELECT FROM pg_stat_activity WHERE wait_event = 'RecoveryRetrieveRetryInterval')
  THEN greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn()) END - '0/0'"

# The bytes of WAL that a standby has received but not yet replayed.
REPLAY_LAG="CASE WHEN pg_is_in_recovery() THEN greatest(pg_last_wal_receive_lsn() - pg_last_wal_replay_lsn(), 0) ELSE 0 END"

# Whether the timeline $1 branches off at the position $2 right after a shutdown checkpoint. The timeline's first file begins with a
# copy of the WAL before the branch. Call read_control first.
follows_shutdown() {
  local fork from
  fork=$(bytes_of "$2")
  from=$(checkpoint_search_start "$fork" "${control[Bytes per WAL segment]}")
  [[ $(run "$bin/pg_waldump" -p "$data/pg_wal" -t "$1" -s "$from" -e "$2" 2> /dev/null | tail -n 1) == *CHECKPOINT_SHUTDOWN* ]]
}
