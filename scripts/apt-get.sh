#!/usr/bin/env bash
# Runs apt-get, and waits up to ten minutes for another program that holds one of its locks.
#   scripts/apt-get.sh ARGUMENT ...
# apt's own DPkg::Lock::Timeout does not cover the locks of its lists and downloads.
set -euo pipefail
said=$(mktemp)
trap 'rm -f "$said"' EXIT

until LC_ALL=C apt-get "$@" </dev/null 2>&1 | tee "$said"; do
	grep -q '^E: Could not get lock' "$said" || exit 1
	if ((SECONDS > 600)); then
		echo "setup: another program has held apt's lock for ten minutes; try again when it has ended" >&2
		exit 1
	fi
	echo "setup: waiting for the program that holds apt's lock"
	sleep 2
done
