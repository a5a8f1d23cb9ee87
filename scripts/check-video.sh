#!/usr/bin/env bash
# Fails if the desktop's video codecs can be neither built nor installed here.
#   scripts/check-video.sh ARCH
set -euo pipefail
cd "$(dirname "$0")/.."

# Root on Debian gets what is missing from scripts/setup.sh.
if [ "$(id -u)" = 0 ] && command -v apt-get >/dev/null; then
	exit 0
fi
if ! reason=$(session/screen/codec/sandbox/build.sh "$1"); then
	packages=$(awk '$1 == "codec" { printf " %s", $2 }' scripts/packages.txt)
	echo "build: desktops would have no video, because $reason; try: sudo apt-get install$packages, or add VIDEO=optional to build without it" >&2
	exit 1
fi
