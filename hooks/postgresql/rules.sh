# shellcheck shell=bash disable=SC2034  # The hooks use the variables.
# Compares the rules of two servers' pg_hba.conf.

# A row for each database and user of each rule: a hash, whether the operator has exempted its line, the address if that is a single host,
# and a description. The values of options are left out, because they can be secrets, or differ between machines.
EXEMPTION='# not compared'
RULES="WITH rules AS (SELECT *, coalesce(to_jsonb(rule) ->> 'file_name', current_setting('hba_file')) AS file FROM pg_hba_file_rules rule)
  SELECT hashtext(concat_ws(' ', type, base, role, address, netmask, auth_method, ARRAY(SELECT split_part(item, '=', 1) FROM unnest(options) item))),
    (file, line_number) IN (SELECT file, place FROM (SELECT DISTINCT file FROM rules) files,
      unnest(string_to_array(encode(pg_read_binary_file(file), 'escape'), chr(10))) WITH ORDINALITY lines (line, place) WHERE line ~* '$EXEMPTION'),
    CASE WHEN netmask IS NULL OR netmask ~ '^(255[.]?|ffff:?)+\$' THEN address END,
    format('the rule \"%s\" in line %s of %s', concat_ws(' ', type, base, role, address, auth_method), line_number, regexp_replace(file, '.*/', ''))
  FROM rules, unnest(database) base, unnest(user_name) role"

list_addresses() { printf '%s\n' "$@" && timeout 5 getent ahosts "$@" | cut -d ' ' -f 1; }

# Whether the address $1 of a rule is this machine or the server $2. A site may give each machine rules for the others only.
is_either_machine() {
  local value_host value_port own_host
  [[ ! $1 =~ ^(|all|same(host|net)|[.].*|localhost|127\.0\.0\.1|::1)$ ]] && parse_value "${CONCLAVE_VALUE:-}" && own_host=$value_host &&
    parse_value "$2" && grep -qxF "$(list_addresses "$1")" <<< "$(list_addresses "$own_host" "$value_host" "$HOSTNAME")"
}

# Whether the answer $2 to RULES lacks a rule of the answer $1, and if so, sets `rule`. One is from this server, and one from the server $3.
lacks_rule() {
  local host
  while IFS='|' read -r _ _ host rule; do
    is_either_machine "$host" "$3" || return 0
  done < <(awk -F '|' 'NR == FNR { has[$1]; next } $2 == "f" && !($1 in has)' <(echo "$2") - <<< "$1")
  return 1
}
