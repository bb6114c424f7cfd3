# shellcheck shell=bash
# Compares the N of --copies with what the server's settings really do. Pure.

# Sets `named_replicas` to the number of replicas that synchronous_standby_names ($2) asks for, and `copies` to the number of
# servers that have every acknowledged commit. $1 is the value of synchronous_commit.
count_copies() {
  named_replicas=0
  if [[ ${2^^} =~ ^\ *(ANY|FIRST)?\ *([0-9]+)\ *\( ]]; then
    named_replicas=$((10#${BASH_REMATCH[2]}))
  elif [[ -n ${2// /} ]]; then
    named_replicas=1
  fi
  copies=$((named_replicas + 1))
  case ${1,,} in off | local | false | no | 0) copies=1 ;; esac
}

# Prints the lines for the report. The arguments are N and those of count_copies.
judge_copies() {
  local copies named_replicas cure="set synchronous_commit = on"
  count_copies "$2" "$3"
  ((copies < $1)) || return 0
  if ((named_replicas < $1 - 1)); then cure="set synchronous_standby_names to ANY $(($1 - 1)) (...)"; fi
  echo "warning as the primary, it acknowledges commits that fewer servers have than --copies $1 says; $cure [few_copies]"
  echo last-resort
}

# Whether synchronous_standby_names ($1) includes the replica with the name $2. PostgreSQL ignores the case.
names_replica() {
  local rest=${1,,} each pattern='^[ ,]*("(([^"]|"")*)"|([^ ,()"]+))(.*)'
  if [[ $rest =~ ^\ *(any|first)?\ *[0-9]+\ *\((.*) ]]; then rest=${BASH_REMATCH[2]}; fi
  while [[ $rest =~ $pattern ]]; do
    each=${BASH_REMATCH[2]//\"\"/\"}${BASH_REMATCH[4]} rest=${BASH_REMATCH[5]}
    if [[ $each == '*' || $each == "${2,,}" ]]; then return 0; fi
  done
  return 1
}

# For the primary. The arguments are N, the numbers of its synchronous and its other replicas, `yes` if Patroni has
# managed it, and one of the other replicas. Without Patroni, a replica that is left out on purpose is common.
judge_replicas() {
  (($1 > 1)) || return 0
  echo "acknowledgers $2"
  if (($3 > 0)) && { (($2 < $1 - 1)) || [[ $2 -lt $1 && $4 == yes ]]; }; then
    echo "warning synchronous_standby_names leaves out the connected replica $5, so commits may hang; name every machine [replica_left_out]"
  fi
}
