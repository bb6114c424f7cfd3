# shellcheck shell=bash
# Calculates with positions in the write-ahead log (WAL), which decide who leads next. Each function takes all its inputs as
# arguments. It reads no file and asks no server; wal.sh and switches.sh do that.
#
# The WAL is a sequence of files, whose `segment_size` is a power of two. A file consists of pages, and each page begins with a header.
PAGE_SIZE=8192 PAGE_HEADER_SIZE=24 FIRST_PAGE_HEADER_SIZE=40

# Turns a position such as 1/6B374D48 into a number of bytes.
bytes_of() {
  [[ $1 =~ ^([0-9A-F]{1,8})/([0-9A-F]{1,8})$ ]] || fail "${1@Q} is not a position in the WAL"
  echo $((16#${BASH_REMATCH[1]} << 32 | 16#${BASH_REMATCH[2]}))
}

lsn_of() { printf '%X/%X\n' $(($1 >> 32)) $(($1 & 0xFFFFFFFF)); }

# Prints the name of the file that holds the position, without the 8 digits of the timeline.
segment_name() {
  local position=$1 segment_size=$2
  printf '%08X%08X\n' $((position >> 32)) $(((position & 0xFFFFFFFF) / segment_size))
}

# Whether the file of that name begins at the position.
file_begins_at() {
  local name=$1 position=$2 segment_size=$3
  ((position == (16#${name:8:8} << 32) + 16#${name:16} * segment_size))
}

# Sets `last_start` and `last_end`, if the line is a record as pg_waldump prints it.
parse_record() {
  local line=$1 segment_size=$2 length pattern='tot\): *[0-9]+/ *([0-9]+),.* lsn: ([0-9A-F]+)/([0-9A-F]+), prev'
  [[ $line =~ $pattern ]] || return 1
  length=${BASH_REMATCH[1]} last_start=$((16#${BASH_REMATCH[2]} << 32 | 16#${BASH_REMATCH[3]}))
  last_end=$last_start
  while ((last_end % PAGE_SIZE + length > PAGE_SIZE)); do
    length=$((length - (PAGE_SIZE - last_end % PAGE_SIZE))) last_end=$(((last_end & -PAGE_SIZE) + PAGE_SIZE))
    last_end=$((last_end + (last_end % segment_size == 0 ? FIRST_PAGE_HEADER_SIZE : PAGE_HEADER_SIZE)))
  done
  # Records are padded to 8 bytes, and a WAL switch record fills the rest of its file.
  last_end=$(((last_end + length + 7) & ~7))
  if [[ $line == *'desc: SWITCH'* ]]; then last_end=$(((last_end + segment_size - 1) & -segment_size)); fi
}

# Whether a running server's WAL position $1 may be in the middle of a record. This can happen only at a page boundary.
may_be_torn() { (($1 % PAGE_SIZE == 0)); }

# Sets `position`, `received` and `replay_lag` for a server whose WAL on disk ends at `end`. The control file has the other two inputs.
derive_position() {
  local end=$1 cluster_state=$2 redo_lsn=$3
  position=$end received=0 replay_lag=0
  if [[ $cluster_state == *recovery ]]; then received=$end; fi
  # A start replays everything since the last checkpoint.
  [[ $cluster_state == 'shut down' ]] || replay_lag=$((end - $(bytes_of "$redo_lsn")))
  ((replay_lag > 0)) || replay_lag=0
}

# Prints the LSN from which to search a file for a checkpoint that ends at `end`. That record is shorter than 200 bytes.
checkpoint_search_start() {
  local end=$1 segment_size=$2
  lsn_of $((end % segment_size > 200 ? end - 200 : end & -segment_size))
}

# Whether the position is on the first page of a WAL file. Only such a position can directly follow a WAL switch; see switches.sh.
may_follow_switch() {
  local position=$1 segment_size=$2
  (((position & (segment_size - 1)) < PAGE_SIZE))
}

# Prints whether the WAL switch to the file that begins at `start` counts toward the position. Switches up to `counted` have been
# counted before. `received` is the highest position that any replica has.
#
#   keep      The switch has been counted, or may have been. The position stays.
#   count     A replica has the switch, so it counts from now on.
#   examine   The records around `start` decide.
plan_switch() {
  local start=$1 counted=$2 received=$3
  if [[ ! $counted =~ ^[0-9]+$ ]] || ! ((counted < start)); then
    echo keep
  elif ((received >= start)); then
    echo count
  else
    echo examine
  fi
}

# Whether the pg_waldump records $1, which follow a WAL switch, make the switch count toward the position. `has_failed` is yes or no.
makes_switch_count() {
  local records=$1 has_failed=$2
  # After a planned shutdown, the replicas have its checkpoint, and this server must not seem to be behind them.
  [[ $records == *'rmgr: Transaction'* || ($records == *CHECKPOINT_SHUTDOWN* && $has_failed == no) ]]
}

# Prints where the record $1 begins, if it is a switch.
switch_start() { [[ $1 =~ lsn:\ ([0-9A-F/]+),.*desc:\ SWITCH ]] && bytes_of "${BASH_REMATCH[1]}"; }
