# shellcheck shell=bash
# Compares the N of --copies with what the server's settings really do. Pure.

# Prints the lines for the report. The arguments are N, synchronous_commit and synchronous_standby_names.
judge_copies() {
  local wanted=$(($1 - 1)) replicas=0 cure
  if [[ ${3^^} =~ ^\ *(ANY|FIRST)?\ *([0-9]+)\ *\( ]]; then
    replicas=$((10#${BASH_REMATCH[2]}))
  elif [[ -n ${3// /} ]]; then
    replicas=1
  fi
  if ((replicas < wanted)); then
    cure="set synchronous_standby_names to ANY $wanted (...)"
  elif ((wanted > 0)) && [[ $2 == off || $2 == local ]]; then
    cure="set synchronous_commit = on"
  else
    return 0
  fi
  echo "warning as the primary, it acknowledges commits that fewer servers have than --copies $1 says; $cure"
  echo last-resort
}

# For the primary. The arguments are N, the numbers of its synchronous and its other replicas, and `yes` if Patroni has
# managed it. Elsewhere, a replica that is left out on purpose is common.
judge_replicas() {
  (($1 > 1)) || return 0
  echo "acknowledgers $2"
  if (($3 > 0)) && { (($2 < $1 - 1)) || [[ $2 -lt $1 && $4 == yes ]]; }; then
    echo "warning synchronous_standby_names leaves out a replica that is connected, so commits may hang; name every machine"
  fi
}
