#!/usr/bin/env bash
# Fails if the desktop's video codecs cannot be built with what is installed.
#   scripts/check-video.sh ARCH
set -euo pipefail
cd "$(dirname "$0")/.."

if ! reason=$(session/screen/codec/sandbox/build.sh "$1"); then
	packages=$(awk '$1 == "codec" { printf " %s", $2 }' scripts/packages.txt)
	echo "build: desktops would have no video, because $reason; try: on Debian, sudo apt-get install$packages, or add VIDEO=optional to build without it" >&2
	exit 1
fi
