# shellcheck shell=bash
# Decides whether the leader may overwrite this server's data. This file reads no file and asks no server.
#
# `plan_following` takes the facts NAME=VALUE that `gather_facts` and on-follower print, and prints one of these plans:
#
#   replicate         The leader has everything that this server has.
#   save              The data are saved first, and then the server replicates.
#   replace           The election has begun without this server's data, and its leader is still empty. That leader yields.
#   keep              The election has never had this server's data. The operator chooses between them and the leader's.
#   refuse REASON     Nothing changes.

plan_following() {
  local -A fact=()
  local name value
  while IFS='=' read -r name value; do fact[$name]=$value; done
  # Validate the numbers, because (( )) would execute code that an untrusted server has put in their place.
  for name in position leader_position leader_fork; do
    [[ ${fact[$name]:-} =~ ^(0|[1-9][0-9]*)$ ]] || fact[$name]=-1
  done

  if [[ ${fact[leader_role]:-} != master ]]; then
    echo "refuse ${fact[leader]} leads, but its Redis is not a master"
  elif [[ ${fact[has_keys]:-} == no ]]; then
    echo replicate
  elif [[ -z ${fact[history]:-} ]] || ((fact[position] < 0)); then
    echo save
  elif [[ ${fact[history]} == "${fact[leader_history]:-}" ]] && ((fact[position] <= fact[leader_position])); then
    echo replicate
  elif [[ ${fact[history]} == "${fact[leader_former_history]:-}" ]] && ((fact[position] < fact[leader_fork])); then
    echo replicate
  elif [[ ${fact[history]} == "${fact[leader_history]:-}" || ${fact[history]} == "${fact[leader_former_history]:-}" ||
    ${fact[former_history]:-none} == "${fact[leader_history]:-}" ]]; then
    echo save
  elif [[ ${fact[leader_is_unused]:-} == yes && ${fact[may_lead]:-} == yes &&
    (${fact[had_role]:-} == no || ${fact[is_new_election]:-} == yes) ]]; then
    echo replace
  elif [[ ${fact[had_role]:-} == no ]]; then
    echo keep
  else
    echo save
  fi
}
