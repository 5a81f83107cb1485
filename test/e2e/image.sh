#!/bin/sh
# image.sh NAME:TAG FILE packs the programs in bin as `make image` does, and writes the archive to FILE.
# Unlike that target, it doesn't build the programs again, so a test can choose their version.
set -eu
cd "$(dirname "$0")/../.."
name=$1 file=$2

make --silent bin/imagetool
bin/imagetool save "${name##*:}" "$name" "$file" bin
