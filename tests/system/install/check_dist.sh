#!/usr/bin/env bash
# The tarball of `make dist` runs where there is nothing but glibc, and one of 2021 is enough.
set -euo pipefail
root=$1
source=$2
cd "$source"
tarball=$(packaging/dist.sh | tail -n 1)
version=$(sed -n 's/^project(conclave VERSION \([0-9.]*\).*/\1/p' CMakeLists.txt)
if [ "$(basename "$tarball")" != "conclave-$version-linux-$(uname -m).tar.gz" ]; then
  echo "$tarball is not named after version $version" >&2
  exit 1
fi

rm -rf "$root"
mkdir -p "$root/tmp"
tar -C "$root" --strip-components=1 -xzf "$tarball"
diff -r docs "$root/docs"
diff -r hooks "$root/hooks"
test -z "$(find "$root/hooks" -type l)"
test -x "$root/hooks/postgresql/on-leader"
for program in conclaved conclave; do
  newest=$(packaging/needed_glibc.sh "$root/$program")
  if [ "$(printf '%s\n2.34\n' "$newest" | sort -V | tail -n 1)" != 2.34 ]; then
    echo "$program needs glibc $newest; packaging/older_glibc.cc is to see that 2.34 is enough" >&2
    exit 1
  fi
  if objdump -p "$root/$program" | grep NEEDED | grep -vE ' (libc\.so\.6|libm\.so\.6|ld-linux.*)$'; then
    echo "$program needs more than glibc" >&2
    exit 1
  fi
  # Nothing else of this machine is to be seen by them.
  ldd "$root/$program" | grep -o '/[^ ]*' | xargs cp -L --parents -t "$root"
done

in_root() {
  if [ "$(id -u)" -eq 0 ]; then exec chroot "$root" "$@"; else exec unshare -r chroot "$root" "$@"; fi
}
free_port() { python3 -c 'import socket; s = socket.create_server(("127.0.0.1", 0)); print(s.getsockname()[1])'; }
endpoint=http://127.0.0.1:$(free_port)
peer=http://127.0.0.1:$(free_port)
(in_root /conclaved --data-dir /tmp/data --listen-client-urls "$endpoint" --advertise-client-urls "$endpoint" \
  --listen-peer-urls "$peer" --initial-advertise-peer-urls "$peer" --initial-cluster "default=$peer") &
server=$!
trap 'kill $server; wait $server || true' EXIT
export CONCLAVE_ENDPOINTS=$endpoint
for _ in {1..100}; do
  if (in_root /conclave put greeting hello); then break; fi
  sleep 0.1
done
said=$( (in_root /conclave lock deploy -- /conclave get greeting --print-value-only))
if [ "$said" != hello ]; then
  echo "under a lock, the command said '$said'" >&2
  exit 1
fi
# Boost throws it, and it is caught.
if refused=$( (in_root /conclaved --no-such-flag) 2>&1) || ! grep -q no-such-flag <<< "$refused"; then
  echo "a wrong flag was answered with '$refused'" >&2
  exit 1
fi

# The wheel has the same programs, and pip accepts its tag. With an empty PATH, only its own can be found.
touch build-dist/conclave-0.0.0-py3-none-any.whl
wheel=$(packaging/wheel.sh | tail -n 1)
test "$(echo build-dist/conclave-*.whl)" = "$wheel"
python3 -m venv "$root/venv"
"$root/venv/bin/pip" install -q --no-index "$wheel"
PATH='' "$root/venv/bin/python" -c '
import conclave.testing
with conclave.testing.Server() as server, server.connect() as c, c.lock("deploy") as lock:
    assert lock.held'
