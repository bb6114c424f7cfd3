#!/bin/sh
# work.sh ORDERS: the COMMAND of a holder. It has a lock on the file `resource` for exactly as long as it lives.
# Like a program with a slow shutdown, it ignores SIGTERM.
trap '' TERM
exec 3>> resource
flock -n 3 || echo beside
echo "holds ${CONCLAVE_FENCE:-0}"
while read -r verb field; do
  case $verb in
    finish) exit 0 ;;
    leave) exit 1 ;;
    write) if conclave checkpoint put "${field#value=}" > /dev/null; then echo wrote yes; else echo wrote no; fi ;;
  esac
done < "$1"
