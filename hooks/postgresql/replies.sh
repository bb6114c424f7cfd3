# shellcheck shell=bash
# Tells a live replica from a dead one. The connection of a dead replica stays for a minute, but a live one replies every 10 s.
#
# A reply carries the time of the replica's clock, which may be wrong by any amount. So the timestamp only identifies the reply, and
# this host measures with its own clock how long the latest reply has stayed the same.

SILENCE_MAX_S=14
REPLY_NAME="pid || '@' || extract(epoch FROM reply_time)"
LAST_REPLIES="SELECT string_agg($REPLY_NAME, ' ' ORDER BY pid) FROM pg_stat_get_wal_senders()"

# A program that only stores the WAL replays nothing, and a subscriber has a logical slot. Neither can be promoted.
IS_STANDBY="(replay_lsn IS NOT NULL AND NOT EXISTS (SELECT FROM pg_get_replication_slots() WHERE active_pid = pid AND slot_type = 'logical'))"

# Callers replace NO_REPLIES in a query with `old_replies`, to exclude the replicas that have gone silent.
NO_REPLIES="'{}'::text[]"
LIVE_REPLICAS="pg_stat_replication WHERE state = 'streaming' AND application_name <> 'conclave' AND $IS_STANDBY
  AND $REPLY_NAME <> ALL ($NO_REPLIES)"

# `heard` has a word REPLY=UPTIME for the last reply of each replica.
heard='' old_replies=$NO_REPLIES

find_old_replies() {
  local each old=
  read_clock
  for each in $heard; do
    if ((now - 10#${each#*=} >= SILENCE_MAX_S)); then old+=,${each%=*}; fi
  done
  old_replies="'{${old#,}}'::text[]"
}

# $1 is the answer to LAST_REPLIES.
note_replies() {
  local each before=" $heard"
  read_clock
  heard=
  for each in $1; do
    if [[ $before =~ \ "$each"=([0-9]+) ]]; then heard+="$each=${BASH_REMATCH[1]} "; else heard+="$each=$now "; fi
  done
}

# `check` ends after each round, so it keeps `heard` in a file.
load_replies() {
  local text
  peek "$state/replies"
  if [[ $text =~ ^([0-9]+@[0-9.]+=[0-9]+\ )*$ ]]; then heard=$text; fi
  saved_replies=$heard
}
save_replies() { [[ $heard == "$saved_replies" ]] || printf %s "$heard" | run tee "$state/replies" &> /dev/null || true; }
