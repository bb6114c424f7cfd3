# shellcheck shell=bash
# Finds differences between the servers that would show only after a failover. These tests cost further logins, so each is repeated
# only when its inputs change, or while it has a finding.

UNTIL_CHANGED_S=86400
FEW_DATABASES=10

# A row for each database and user of each rule: a hash, the address if that is a single host, and the line. The values of options
# are left out, because they can be secrets, or differ between machines.
RULES="SELECT hashtext(concat_ws(' ', type, base, role, address, netmask, auth_method, ARRAY(SELECT split_part(item, '=', 1) FROM unnest(options) item))),
    CASE WHEN netmask IS NULL OR netmask ~ '^(255[.]?|ffff:?)+\$' THEN address END,
    concat('line ', line_number, ' of ', coalesce(to_jsonb(rule) ->> 'file_name', current_setting('hba_file')))
  FROM pg_hba_file_rules rule, unnest(database) base, unnest(user_name) role"

list_addresses() { printf '%s\n' "$@" && timeout 5 getent ahosts "$@" | cut -d ' ' -f 1; }

# Whether the address $1 of a rule is this machine or the peer. A site may give each machine rules for the others only.
is_either_machine() {
  [[ ! $1 =~ ^(|all|same(host|net)|[.].*|localhost|127\.0\.0\.1|::1)$ ]] && parse_value "${CONCLAVE_VALUE:-}" &&
    grep -qxF "$(list_addresses "$1")" <<< "$(list_addresses "$value_host" "$leader_host" "$HOSTNAME")"
}

# Prints the line of the primary's first rule that the replica lacks. The arguments are their answers to RULES.
find_missing_rule() {
  local hash host line
  awk -F '|' 'NR == FNR { has[$1]; next } !($1 in has)' <(echo "$2") - <<< "$1" | while IFS='|' read -r hash host line; do
    if [[ -n $hash ]] && ! is_either_machine "$host"; then echo "$line" && break; fi
  done
}

# Compares the rules with those of the peer $1. A server knows only when its own rules change, so both the primary and the replica
# run this test. Call test_reload and try_replication first.
test_rules() {
  local own theirs line test=rules:${1//[[:space:]]/_} inputs="$is_standby $rules_hash" primary=${CONCLAVE_VALUE:-} replica=$1
  ! is_postponed "$test" "$inputs" || return 0
  if is_postponed "refused-$test" '' || ! theirs=$(ask_leader "$RULES" 2>&1); then
    ! is_passing_error "${theirs:-}" || return 0
    [[ -z ${theirs:-} ]] || postpone_success "refused-$test" ''
    finding 0 "note: cannot compare pg_hba.conf with another server's; make $PGUSER a superuser with access to the database postgres" \
      "on every server [rules_not_compared]"
    return 0
  fi
  own=$(sql "$RULES" 2> /dev/null) || return 0
  if [[ $is_standby == f ]]; then line=$(find_missing_rule "$own" "$theirs"); else line=$(find_missing_rule "$theirs" "$own") replica=$primary primary=$1; fi
  if [[ -z $line ]]; then
    postpone "$test" "$inputs" '' "$UNTIL_CHANGED_S"
  else
    postpone "$test" "$inputs" 50 "$TEST_INTERVAL_S" "[missing_rule] $replica lacks the rule in $line on $primary; copy the rule, and reload"
  fi
}

# The catalog has the version of each collation that has sorted the indexes, and the replicas have the primary's catalog.
CHANGED="'has version %s of %s in the database %I, whose indexes are sorted by version %s'"
CHANGED_DEFAULTS="SELECT format($CHANGED, pg_database_collation_actual_version(oid), 'the default collation', datname, datcollversion)
  FROM pg_database WHERE NOT datistemplate AND datcollversion <> pg_database_collation_actual_version(oid) ORDER BY datname LIMIT 1"
CHANGED_COLLATION="SELECT format($CHANGED, actual, format('the collation %I', collname), current_database(), collversion)
  FROM (SELECT *, pg_collation_actual_version(oid) AS actual FROM pg_collation
    WHERE oid IN (SELECT refobjid FROM pg_depend WHERE refclassid = 'pg_collation'::regclass) OFFSET 0) used WHERE collversion <> actual"
# Each byte is encoded, so that no name can be taken for a command of psql.
DATABASE_URIS="SELECT 'postgresql:///' || regexp_replace(encode(textsend(datname), 'hex'), '..', '%\\&', 'g') FROM pg_database
  WHERE datallowconn AND NOT datistemplate ORDER BY datname"

# The libraries change only with a restart, and the catalog only with the position. Each database takes a login, so a server with
# many databases ignores its position.
test_collations() {
  local each text='' inputs="$pid ${position:-}" wait=$UNTIL_CHANGED_S commands=('\set ON_ERROR_STOP off' "$CHANGED_DEFAULTS")
  ! is_postponed collations "$pid" && ! is_postponed collations "$inputs" && each=$(sql "$DATABASE_URIS" 2> /dev/null) || return 0
  for each in $each; do commands+=("\\connect -reuse-previous=on $each" "$CHANGED_COLLATION"); done
  each=$(PGAPPNAME=conclave sql "${commands[@]}" 2>&1) || true
  if [[ $'\n'$each =~ $'\n'(has\ version[^$'\n']*) ]]; then
    text="${BASH_REMATCH[1]}; give all machines the same C library and ICU, and then run REINDEX and REFRESH VERSION"
  elif [[ $each =~ initialized\ with\ LC_[A-Z]+\ (\"[^\"]*\") ]]; then
    text="lacks the locale ${BASH_REMATCH[1]} of a database; install that locale, and restart the server"
  fi
  if ((${#commands[@]} > 2 * FEW_DATABASES + 2)); then
    inputs=$pid
    [[ -z $text ]] || wait=$POSTPONEMENT_MAX_S
  fi
  postpone collations "$inputs" '' "$wait" "${text:+[collation] $text}"
}
