#!/usr/bin/env bash
# Installs MinIO, the S3 server for the tests of backup stores, from conda-forge into
# .bin/minio. Debian has no package of it. Without micromamba it only says so.
set -euo pipefail
cd "$(dirname "$0")/.."

if command -v minio >/dev/null || [ -x .bin/minio/bin/minio ]; then
	exit 0
fi
if ! command -v micromamba >/dev/null; then
	echo "minio: micromamba is missing, so the tests against an S3 server cannot run; install it, or put minio on PATH" >&2
	exit 0
fi
echo "minio: installing it into .bin/minio (once, about 120 MB)"
micromamba create -y -q -p "$PWD/.bin/minio" --override-channels -c conda-forge minio-server
