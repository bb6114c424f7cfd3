#!/usr/bin/env bash
# Makes GCC 16, CMake 4.4, Python 3.15 and Node.js 26 the defaults of a Debian whose own are older. It needs root and micromamba.
# They come from conda-forge, lie in /opt/conclave-tools, and are started from /usr/local/bin. The compiler uses Debian's
# C library and Debian's other libraries. Its C++ runtime becomes that of the whole machine.
#
#   scripts/toolchain.sh          these tools
#   scripts/toolchain.sh arm64    also aarch64-linux-gnu-g++, after `dpkg --add-architecture arm64`
set -euo pipefail
tools=/opt/conclave-tools

# get FOLDER PACKAGE...
get() {
  if [ -e "$tools/$1/complete" ]; then return; fi
  rm -rf "${tools:?}/$1"
  micromamba create -y -q -p "$tools/$1" -c conda-forge "${@:2}"
  touch "$tools/$1/complete"
}

# get_compiler PROCESSOR PLATFORM PREFIX: the commands' names begin with PREFIX.
get_compiler() {
  local folder=$tools/gcc-$1 specs pair
  get "gcc-$1" "gxx_impl_linux-$2=16"
  # conda's own settings would choose its C library, and write its folder into every program.
  specs=$(dirname "$("$folder/bin/$1-conda-linux-gnu-g++" -print-libgcc-file-name)")/specs
  { cat "${specs%/*}/builtin.specs"; printf '*multilib:\n.:../lib:%s-linux-gnu ;\n\n' "$1"; } > "$specs.new"
  mv "$specs.new" "$specs"
  for pair in gcc:gcc cc:gcc g++:g++ c++:g++; do
    printf '#!/bin/sh\nexec %s --sysroot=/ "$@"\n' "$folder/bin/$1-conda-linux-gnu-${pair#*:}" |
      install /dev/stdin "/usr/local/bin/$3${pair%:*}"
  done
}

processor=$(uname -m)
get_compiler "$processor" "${processor#x86_}" ''
# The compiler's folder also has zlib and others, which must not replace Debian's.
mkdir -p "$tools/runtime"
cp -a -t "$tools/runtime" "$tools/gcc-$processor"/lib/lib{stdc++,gcc_s,atomic,*san}.so.[0-9]*
echo "$tools/runtime" > /etc/ld.so.conf.d/00-conclave-tools.conf
ldconfig
if [ "${1:-}" = arm64 ]; then get_compiler aarch64 aarch64 aarch64-linux-gnu-; fi
get cmake cmake=4.4
get python python=3.15 pip pytest
get node nodejs=26
ln -sf -t /usr/local/bin "$tools"/cmake/bin/{cmake,ctest} "$tools/python/bin/python3" "$tools"/node/bin/{node,npm}
