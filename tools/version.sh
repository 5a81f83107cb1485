#!/bin/sh
# version.sh prints the version of the work tree: what git describes from the last tag, such as v1.2.3.
# Without a tag it prints the chart's version and the commit, such as 1.2.3-g0123abcd, or 1.2.3-dev outside git.
# That is a valid image tag, and a pre-release, so the operator doesn't take the build for the release itself.
# The commit has a fixed length, because git's default varies between clones, and the version is part of the image.
set -eu
cd "$(dirname "$0")/.."
if git describe --tags --abbrev=8 --dirty 2>/dev/null; then
	exit
fi
chart=$(sed -n 's/^version: //p' charts/conclave/Chart.yaml)
if commit=$(git describe --tags --abbrev=8 --always --dirty 2>/dev/null); then
	echo "$chart-g$commit"
else
	echo "$chart-dev"
fi
