#!/bin/sh
# install_patroni.sh FOLDER: installs the Patroni that the benchmark compares with, unless the folder has it already.
set -eu
version=4.1.6
folder=${1:?name a folder}
[ "$("$folder/bin/patroni" --version 2> /dev/null)" != "patroni $version" ] || exit 0
# The benchmark's machines have their own /usr/local, so they can run only Debian's Python.
/usr/bin/python3 -m venv --clear "$folder"
"$folder/bin/pip" install -q "patroni[etcd3,psycopg2-binary]==$version"
