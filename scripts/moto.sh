#!/usr/bin/env bash
# Installs moto, which imitates AWS for the tests of programs/poller/aws, from conda-forge into
# .bin/moto. Debian has no package of it. Without micromamba it only says so.
set -euo pipefail
cd "$(dirname "$0")/.."

if command -v moto_server >/dev/null || [ -x .bin/moto/bin/moto_server ]; then
	exit 0
fi
if ! command -v micromamba >/dev/null; then
	echo "moto: micromamba is missing, so the test against AWS's API cannot run; install it, or put moto_server on PATH" >&2
	exit 0
fi
echo "moto: installing it into .bin/moto (once, about 500 MB)"
micromamba create -y -q -p "$PWD/.bin/moto" --override-channels -c conda-forge moto flask flask-cors
