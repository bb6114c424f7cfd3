#!/usr/bin/env bash
# clang-format, clang-tidy and ShellCheck on the files that were added after release 0.1. A moved file is not new.
#
#   scripts/lint.sh            all of them
#   scripts/lint.sh FILE...    only these, whatever their age
set -euo pipefail
cd "$(dirname "$0")/.."
release=0f885f3

files=("$@")
if [ $# -eq 0 ]; then
  git cat-file -e "$release^{commit}" || {
    echo "lint: this clone lacks commit $release; get it with git fetch --unshallow" >&2
    exit 1
  }
  mapfile -t files < <(git diff --name-only --find-renames -l0 --diff-filter=A "$release"
    git ls-files --others --exclude-standard)
fi
ending_in() { printf '%s\n' "${files[@]}" | grep -E "\.($1)\$" || true; }

ending_in sh | xargs -r shellcheck
ending_in 'cc|h' | xargs -r clang-format --dry-run --Werror

# clang-tidy looks up each source's flags, and a build in batches lists only the batches'.
cmake -S . -B build-tidy -G Ninja -DCMAKE_BUILD_TYPE=Release -DCONCLAVE_BATCHES=OFF > /dev/null
ninja -C build-tidy -t targets rule CUSTOM_COMMAND | grep '\.pb\.h$' | xargs ninja -C build-tidy --quiet
# Each file answers for its own lines. Version 22 passes over the system's headers, and takes a third of 14's time.
# The compiler's own warnings are gcc's job, and the analyzer's deep mode would triple the time.
ending_in 'cc|h' | xargs -r -P "${JOBS:-$(nproc)}" -I {} clang-tidy-22 --quiet -p build-tidy \
  --line-filter='[{"name":"{}"}]' --extra-arg=-Wno-error --extra-arg=-w --extra-arg="-I$PWD" \
  --extra-arg=-Xclang --extra-arg=-analyzer-config --extra-arg=-Xclang --extra-arg=mode=shallow {}
echo "lint: no findings in $(ending_in 'cc|h|sh' | wc -l) files"
