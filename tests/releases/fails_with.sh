#!/bin/sh
# Succeeds only if a case of expected_failures.txt fails, and its output has the listed text.
#
#   tests/releases/fails_with.sh TEXT COMMAND...
text=$1
shift
if output=$("$@" 2>&1); then
  printf '%s\n' "$output" "This case has not failed. Either a correction was undone, or its row in expected_failures.txt must go."
  exit 1
fi
case $output in
  *"$text"*) ;;
  *)
    printf '%s\n' "$output" "This failure lacks the text of its row in expected_failures.txt: $text"
    exit 1
    ;;
esac
