#!/bin/sh
# Usage: janitor.sh MOUNT_POINT IMAGE VARIABLE=VALUE
# Waits for a line, and then removes a sandbox's disk. A frozen file system would outlive its mount namespace.
# If the input ends without a line, the sandbox was killed. Its processes, which have the variable, are then killed too.
trap '' HUP INT TERM
read -r _
was_killed=$?

device=$(findmnt --noheadings --output SOURCE --mountpoint "$1")
if [ -n "$device" ] && [ "$(cat "/sys/block/${device#/dev/}/loop/backing_file")" = "$2" ]; then
  fsfreeze --unfreeze "$1"
  umount --lazy "$1"
fi
rm -f "$2"

# A server's children may have overwritten the variable with their titles.
kill_tree() {
  kill -STOP "$1" || return
  # shellcheck disable=SC2013 # The IDs are separated by spaces.
  for child in $(cat "/proc/$1"/task/*/children); do
    kill_tree "$child"
  done
  kill -KILL "$1"
}

if [ "$was_killed" -ne 0 ]; then
  grep -lzxF -e "$3" /proc/[0-9]*/environ | cut -d/ -f3 | while read -r pid; do
    kill_tree "$pid"
  done
fi
