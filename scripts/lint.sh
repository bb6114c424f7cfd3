#!/usr/bin/env bash
# clang-format, clang-tidy, ShellCheck, Pyflakes, mypy, Ruff, ESLint and tsc on the files that were added after release
# 0.1. A moved file is not new.
#
#   scripts/lint.sh            all of them
#   scripts/lint.sh FILE...    only these, whatever their age
set -euo pipefail
cd "$(dirname "$0")/.."
release=0f885f3
# Git does not recognize a file that was both rewritten and moved, so moves are also followed from this commit on.
before_moves=ce914dc2
# Nor does it recognize a moved file that has grown much since, so what it recognized at this commit stays old.
before_growth=c354b23e

files=("$@")
if [ $# -eq 0 ]; then
  git cat-file -e "$release^{commit}" || {
    echo "lint: this clone lacks commit $release; get it with git fetch --unshallow" >&2
    exit 1
  }
  # Without -z git quotes names that are not ASCII.
  mapfile -d '' files < <(git diff -z --name-only --find-renames=30% -l0 --diff-filter=A "$release" &&
    git ls-files -z --others --exclude-standard)
  wait $!
  declare -A is_old
  while IFS= read -rd '' _ && IFS= read -rd '' from && IFS= read -rd '' to; do
    if git cat-file -e "$release:$from" 2> /dev/null; then is_old[$to]=1; fi
  done < <(git diff -z --name-status --find-renames -l0 --diff-filter=R "$before_moves")
  while IFS= read -rd '' to; do
    is_old[$to]=1
  done < <(git diff -z --name-only --find-renames=30% -l0 --diff-filter=R "$release" "$before_growth")
  for i in "${!files[@]}"; do
    if [ -n "${is_old[${files[i]}]:-}" ]; then unset 'files[i]'; fi
  done
else
  for file; do
    [ -f "$file" ] || { echo "lint: $file is no file; name it from the top of the tree" >&2; exit 1; }
  done
fi
ending_in() { printf '%s\n' "${files[@]}" | grep -E "\.($1)\$" || true; }
# Scripts without an ending, by the program in their first line.
run_by() {
  local file line
  for file in "${files[@]}"; do
    if [[ ${file##*/} != *.* && -f $file ]] && read -r line < "$file" && [[ $line =~ ^#!.*[/\ ]($1)($|\ ) ]]; then
      printf '%s\n' "$file"
    fi
  done
}
xargs() { command xargs -d '\n' "$@"; }

shell_scripts() { ending_in 'sh|postinst|prerm|postrm'; run_by 'sh|bash'; }
# The hooks share variables with their libraries, so a library is checked as a part of the hooks in its folder.
hooks() {
  local file
  shell_scripts | while read -r file; do
    case $file in
      hooks/*.sh) find "${file%/*}" -type f -perm -u+x ! -name '*.sh' ;;
      hooks/*) echo "$file" ;;
    esac
  done | sort -u
}

linters=build/python-lint/bin # from scripts/setup.sh lint
shell_scripts | sed '/^hooks\//d' | xargs -r shellcheck
hooks | xargs -r -n 1 -P "${JOBS:-$(nproc)}" shellcheck --external-sources --check-sourced --enable=check-unassigned-uppercase
{ ending_in py; run_by python3; } | xargs -r "$linters/pyflakes"
ending_in py | { grep -v '^tests/' || true; } | xargs -r "$linters/mypy" --strict --cache-dir=/dev/null --no-error-summary
if ending_in py | grep -e '^python/' -e /exact_types.py > /dev/null; then
  MYPYPATH=python "$linters/mypy" --strict --cache-dir=/dev/null --no-error-summary tests/system/python/exact_types.py
  "$linters/ruff" check --quiet --no-cache python
  "$linters/ruff" format --quiet --no-cache --diff python
fi
ending_in 'cc|h' | xargs -r clang-format --dry-run --Werror
if [ -n "$(ending_in 'm?js|ts')" ]; then
  modules=$PWD/build/node/node_modules # from scripts/setup.sh lint
  ending_in 'm?js' | NODE_PATH=$modules xargs -r "$modules/.bin/eslint" --config scripts/eslint.config.cjs
  "$modules/.bin/tsc" --checkJs --project tools/console/page
fi

if [ -n "$(ending_in 'cc|h')" ]; then
  # Its own build directory, so that it can run beside the tests. Only the generated headers are made there. Their
  # commands run without ninja, which would first compile every library that their rooms depend on.
  cmake -S . -B build-lint -G Ninja -DCMAKE_BUILD_TYPE=Release -DCMAKE_DISABLE_PRECOMPILE_HEADERS=ON > /dev/null
  mapfile -t generated < <(ninja -C build-lint -t targets rule CUSTOM_COMMAND | grep -E '(\.pb|/planted_bugs)\.h$')
  (cd build-lint && dirname "${generated[@]}" | xargs mkdir -p && ninja -t commands -s "${generated[@]}" | sh -e)
  # clang-tidy takes much memory, which it gets faster in large pages.
  export GLIBC_TUNABLES=glibc.malloc.hugetlb=1
  ending_in 'cc|h' | xargs scripts/tidy_files.py build-lint "${JOBS:-$(nproc)}"
fi
echo "lint: no findings in $(ending_in 'cc|h|sh|py|m?js' | wc -l) files"
