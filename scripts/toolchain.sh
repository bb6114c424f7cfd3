#!/usr/bin/env bash
# Installs GCC 16, CMake 4.4, Python 3.15 and Node.js 26 on a Debian whose own are older. It needs root and micromamba.
# They come from conda-forge. The compiler uses Debian's C library and Debian's other libraries.
#
# It installs only below /opt/conclave-tools, so other programs keep their compiler, their Python and their C++ runtime.
# The Makefile finds the tools. For other commands, put /opt/conclave-tools/bin first on the PATH.
#
#   scripts/toolchain.sh          these tools
#   scripts/toolchain.sh arm64    also aarch64-linux-gnu-g++, after `dpkg --add-architecture arm64`
set -euo pipefail
tools=/opt/conclave-tools
umask 022

# get FOLDER PACKAGE...
get() {
  if [ -e "$tools/$1/complete" ]; then return; fi
  rm -rf "${tools:?}/$1"
  micromamba create -y -q -p "$tools/$1" -c conda-forge "${@:2}"
  touch "$tools/$1/complete"
}

# replace FILE MODE: writes the standard input by a rename, because a build may be reading the file. An equal file keeps
# its time, by which ccache recognizes a compiler.
replace() {
  install -m "$2" /dev/stdin "$1.new"
  if cmp -s "$1.new" "$1"; then rm "$1.new"; else mv "$1.new" "$1"; fi
}

# get_compiler PROCESSOR PLATFORM PREFIX [FLAG]: the commands' names begin with PREFIX. They add FLAG unless the program
# contains its C++ runtime. A spec cannot decide that, because g++ has removed -static-libstdc++ by then.
get_compiler() {
  local folder=$tools/gcc-$1 specs pair
  get "gcc-$1" "gxx_impl_linux-$2=16"
  # conda's own settings would choose its C library, and write its folder into every program.
  specs=$(dirname "$("$folder/bin/$1-conda-linux-gnu-g++" -print-libgcc-file-name)")/specs
  { cat "${specs%/*}/builtin.specs"; printf '*multilib:\n.:../lib:%s-linux-gnu ;\n\n' "$1"; } | replace "$specs" 644
  for pair in gcc:gcc cc:gcc g++:g++ c++:g++; do
    replace "$tools/bin/$3${pair%:*}" 755 << END
#!/bin/sh
run_path=${4:-}
case " \$* " in *' -fsanitize='*) ;; *' -static-libstdc++ '* | *' -static '* | *' -static-pie '*) run_path= ;; esac
exec $folder/bin/$1-conda-linux-gnu-${pair#*:} --sysroot=/ \$run_path "\$@"
END
  done
}

mkdir -p "$tools"/{bin,runtime}
processor=$(uname -m)
# Each program finds the compiler's runtime by its own run path.
printf '*link:\n+ -rpath %s\n\n' "$tools/runtime" | replace "$tools/run-path.specs" 644
get_compiler "$processor" "${processor#x86_}" '' "-specs=$tools/run-path.specs"
# The compiler's folder also has zlib and others, which must not replace Debian's.
ln -sf -t "$tools/runtime" "$tools/gcc-$processor"/lib/lib{stdc++,gcc_s,atomic,*san}.so.[0-9]*
if [ "${1:-}" = arm64 ]; then get_compiler aarch64 aarch64 aarch64-linux-gnu-; fi
get cmake cmake=4.4
# CMake also looks for libraries in its own folder, and would link programs with conda's OpenSSL in the place of Debian's.
rm -rf "$tools"/cmake/{include,lib/{cmake,pkgconfig,*.a,*.so}}
get python python=3.15 pip pytest
get node nodejs=26
ln -sf -t "$tools/bin" "$tools"/cmake/bin/{cmake,ctest} "$tools/python/bin/python3" "$tools"/node/bin/{node,npm}

# Only the operator knows whether a program that was built since then needs the entry to start.
if [ -e /etc/ld.so.conf.d/00-conclave-tools.conf ]; then
  echo "toolchain: release 0.11 has made these tools the defaults of this machine; docs/install.md says how to undo that" >&2
fi
echo "toolchain: done; for commands other than make, run: export PATH=$tools/bin:\$PATH"
