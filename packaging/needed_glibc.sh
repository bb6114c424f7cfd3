#!/usr/bin/env bash
# Prints the oldest version of glibc that can start all these programs, such as 2.34.
#
#   packaging/needed_glibc.sh PROGRAM...
set -euo pipefail
# A requirement without a number, such as GLIBC_ABI_DT_RELR, is only known to be met by this machine's version.
own=$(getconf GNU_LIBC_VERSION)
objdump -p "$@" | sed -En "s/.* GLIBC_([0-9]+\.[0-9]+)[.0-9]*$/\1/p; s/.* GLIBC_[A-Z].*/${own#* }/p" | sort -V | tail -n 1 | grep .
