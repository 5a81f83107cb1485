#!/bin/sh
# kube.sh [ROW] tells the story of TestKube, or the one row of it, or ROW|ROW...: on the Kubernetes
# of KUBECONFIG when CONCLAVE_IMAGE names an image that its nodes can pull (and
# CONCLAVE_WRITER_IMAGE one of test/e2e/writer), otherwise on one of test/kube, which
# is started for it and removed again, whatever happens. A row alone is told on the
# Kubernetes of `make kube-up` if that is up, and leaves it so.
# FAILURES=docs/contribute/testing.md writes what came of each row there; RARE=1 runs all
# rows, each in its full form. `make e2e` has built the programs in bin.
set -eu
cd "$(dirname "$0")/../.."

# go test needs no network any more once the binary is there. Compiled as the programs are, it shares their packages.
CGO_ENABLED=0 go test -c -trimpath -o bin/e2e.test ./test/e2e/kube
E2E_RUN="^TestKube$" E2E_FLAGS="${RARE:+-rare} ${FAILURES:+-failures=$(realpath "${FAILURES:-.}")}"
if [ -n "${1:-}" ]; then E2E_RUN="^TestKube$/^($(echo "$1" | tr ' ' _))$"; fi
export E2E_RUN E2E_FLAGS
story='cd test/e2e/kube && exec ../../../bin/e2e.test -test.v -test.timeout 4h -test.run "$E2E_RUN" $E2E_FLAGS'

if [ -n "${KUBECONFIG:-}" ] && [ -n "${CONCLAVE_IMAGE:-}" ]; then
	exec sh -c "$story"
fi
if [ "$(uname -s)" != Linux ]; then
	echo "SKIPPED: end-to-end on Kubernetes: needs Linux, or KUBECONFIG and CONCLAVE_IMAGE"
	exit 0
fi
if ! lacks=$(bin/kube doctor 2>&1); then
	echo "SKIPPED: end-to-end on Kubernetes:" "$(echo "$lacks" | sed 's/^kube: //' | paste -s -d ';' -)"
	exit 0
fi
if ! command -v buildah >/dev/null; then
	echo "SKIPPED: end-to-end on Kubernetes: buildah is missing, which builds the image (Debian: buildah)"
	exit 0
fi

if [ -z "${1:-}" ] || ! bin/kube exec -- true 2>/dev/null; then
	CONCLAVE_KUBE_NAME="e$(($$ % 1000000))" # of its own: several may run at a time
	export CONCLAVE_KUBE_NAME
	trap 'bin/kube down' EXIT
	trap 'exit 130' INT
	trap 'exit 143' TERM
	bin/kube up
fi
test/e2e/image.sh conclave:e2e bin/conclave.tar
bin/kube load conclave:e2e bin/conclave.tar
bin/kube image --user 65532:65532 conclave-writer:e2e bin/writer=/writer
# The same programs, and another version.
CGO_ENABLED=0 go build -trimpath -ldflags '-s -w -X main.version=99.0.0' -o bin/next/node ./cmd/node
bin/kube image --user 65532:65532 conclave-next:e2e bin/next/node=/node bin/conclave=/conclave
export CONCLAVE_NEXT_IMAGE=conclave-next:e2e
# The production sample's application needs curl and a shell: this machine's, with their libraries.
programs=$(for name in sh curl cat sleep; do command -v $name; done)
libraries=$(for file in $programs; do ldd "$file"; done | grep -o '/[^ ]*' | sort -u)
shell="$programs $(for file in $libraries; do echo "$file=$file"; done)"
bin/kube image conclave-curl:e2e $shell
[ -z "${RARE:-}" ] || bin/kube image conclave-shell:e2e bin/conclave=/conclave $shell
# The S3 server's first build needs the network, which the test lacks.
go -C test/s3/server mod download
# The test installs the chart as a release packages it.
rm -rf bin/chart
HELM=$(bin/kube env KUBEBUILDER_ASSETS)/helm
export HELM
DIST=bin/chart VERSION=e2e IMAGE=conclave:e2e tools/dist.sh chart
CONCLAVE_CHART=$(realpath bin/chart/*.tgz)
export CONCLAVE_CHART
# An upgrade starts from a release, as its own scripts build it. A shallow clone lacks the commit.
export CONCLAVE_RELEASED_CHARTS="$PWD/bin/chart/released"
for released in 0.2.0=cb7a05bbc0bc41c40de417f6b8c7036bd7e7cf02 0.3.0=fd9ea61124434ec2904e151ffae693b01514b107; do
	version=${released%=*} commit=${released#*=}
	[ -n "${RARE:-}" ] && echo "upgrade from $version" | grep -Eqx "${1:-.*}" && git cat-file -e "$commit" 2>/dev/null || continue
	(
		source=$(mktemp -d)
		trap 'rm -rf "$source"' EXIT
		git archive "$commit" | tar -x -C "$source"
		make -s -C "$source" build VERSION="$version"
		DIST=$CONCLAVE_RELEASED_CHARTS/$version VERSION=$version IMAGE=conclave:$version "$source/tools/dist.sh" chart image
		bin/kube load "conclave:$version" "$CONCLAVE_RELEASED_CHARTS/$version"/*.tar
		bin/kube image "conclave-shell:$version" "$source/bin/conclave=/conclave" $shell
	)
done
CONCLAVE_IMAGE=conclave:e2e CONCLAVE_WRITER_IMAGE=conclave-writer:e2e bin/kube exec -- sh -c "$story"
