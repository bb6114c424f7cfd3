# shellcheck shell=bash
# Finds differences between the servers that would show only after a failover. These tests cost further logins, so each is repeated
# only when its inputs change, or while it has a finding.
# shellcheck source-path=SCRIPTDIR
. "${BASH_SOURCE[0]%/*}/rules.sh"

UNTIL_CHANGED_S=86400
FEW_DATABASES=10

# Sets `answer` to the present rules of the server $1, if that is this server or a peer that has just accepted a login. Otherwise it is an error, or empty.
ask_rules() {
  answer=
  if [[ $1 == "${CONCLAVE_VALUE:-}" ]]; then answer=$own && return; fi
  [[ "$reached_peers " == *" $1 "* ]] && parse_value "$1" && leader_host=$value_host leader_port=$value_port && answer=$(ask_leader "$RULES" 2>&1)
}

# The file primary-rules has the VALUE of the last primary, and its rules. If a rule has been lost in a change of roles, the file stays
# as it is, so that the finding outlasts that primary. A replica compares again once the primary has written WAL. Call test_reload first.
test_rules() {
  local own answer rule noted former text='' primary=${leader:-} file=$state/primary-rules inputs="$rules_hash ${reloaded_at:-} $reached_peers"
  local cure="copy the rule and reload, or end that line with \"$EXEMPTION\""
  local note="note: cannot compare pg_hba.conf with the primary's; make $PGUSER a superuser with access to the database postgres [rules_not_compared]"
  if [[ $is_standby == f ]]; then primary=${CONCLAVE_VALUE:-}; else inputs+=" $primary ${position:-}"; fi
  if is_postponed refused-rules "$primary"; then finding 0 "$note" && return; fi
  ! is_postponed rules "$inputs" && own=$(sql "$RULES" 2> /dev/null) || return 0
  noted=$(run cat "$file" 2> /dev/null) || true
  former=${noted%%$'\n'*}
  if [[ $former != "$primary" ]] && lacks_rule "$noted" "$own" "$former"; then
    if ! ask_rules "$former"; then
      text="lacks $rule on the former primary $former; copy the rule and reload, or delete $file"
    elif lacks_rule "$answer" "$own" "$former"; then
      text="lacks $rule on the former primary $former; $cure"
    fi
  fi
  if ! ask_rules "$primary"; then
    [[ -z $answer ]] || inputs+=" $tested_at"
    if [[ -n $answer ]] && ! is_passing_error "$answer"; then postpone_success refused-rules "$primary" && finding 0 "$note"; fi
    # The primary may have died, and then the next one is about to be chosen.
    if [[ $former == "$primary" ]]; then answer=$noted; else answer=; fi
  elif [[ -z $text && $former == "${CONCLAVE_VALUE:-}" ]] && lacks_rule "$own" "$answer" "$primary"; then
    text="was the primary, and its successor $primary lacks $rule; $cure"
  elif [[ -z $text && $noted != "$primary"$'\n'"$answer" ]]; then
    write_file "$file" <<< "$primary"$'\n'"$answer" 2> /dev/null || true
    # This WAL tells the replicas of an idle primary.
    [[ $former != "$primary" || $is_standby != f ]] || sql 'SET synchronous_commit = local; SELECT pg_current_xact_id()' &> /dev/null || true
  fi
  if lacks_rule "$answer" "$own" "$primary"; then text="lacks $rule on the primary $primary; $cure"; fi
  text=${text:+[missing_rule] $text}
  # A new wording after a change of roles must not make the status clean for a moment.
  if [[ -n $text && -e $state/lacks-rule && -z ${found_since[$text]:-} ]]; then finding 0 "$text"; fi
  if [[ $text == *'] lacks'* ]]; then run touch "$state/lacks-rule"; elif [[ -e $state/lacks-rule ]]; then run rm -f "$state/lacks-rule"; fi
  if [[ -z $text ]]; then postpone rules "$inputs" '' "$UNTIL_CHANGED_S"; else postpone rules "$inputs" 50 "$TEST_INTERVAL_S" "$text"; fi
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

# Checks whether a collation's version has changed. The test is repeated after a restart, which may load new libraries, and when the
# WAL position changes. Each database costs a login, so a server with many databases does not repeat the test for a new position,
# and a server without a finding repeats the test at most every ten minutes.
test_collations() {
  local each text='' inputs="$pid ${position:-}" wait=$UNTIL_CHANGED_S commands=('\set ON_ERROR_STOP off' "$CHANGED_DEFAULTS")
  ! is_postponed sound-collations "$pid" || return 0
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
  [[ -n $text ]] || postpone sound-collations "$pid" '' "$POSTPONEMENT_MAX_S"
  postpone collations "$inputs" '' "$wait" "${text:+[collation] $text}"
}
