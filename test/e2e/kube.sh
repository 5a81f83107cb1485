#!/bin/sh
# kube.sh [ROW] runs the rows of TestKube. It needs the programs of `make build bin/writer bin/kube`.
#
# It starts a Kubernetes of test/harness/kube, and removes it again whatever happens. A named row uses
# the Kubernetes of `make kube-up` if that is up, and leaves it so.
#
#   ROW or ROW|ROW   runs only these rows, whatever their tier
#   CONCLAVE_TIER    ci or long runs that tier's rows, and release all rows in their full form; default: ci and long
#   STRICT=1         fails instead of skipping
#   TEST_EVENTS      names a file that gets the events of `go test -json` appended
#   FAILURES         names test/e2e/kube/results.md, whose table gets each row's result
#   KUBECONFIG       with CONCLAVE_IMAGE, selects another Kubernetes and an image that its nodes can pull;
#                    CONCLAVE_WRITER_IMAGE then names an image of test/e2e/writer
set -eu
rows=${1:-}
events=${TEST_EVENTS:-}
case $events in '' | /*) ;; *) events=$PWD/$events ;; esac
cd "$(dirname "$0")/../.."
. test/e2e/lib.sh
root=$PWD
# These are the Makefile's build settings, so that a run without make shares its compiled packages too.
export CGO_ENABLED=0 GOFLAGS="$(go env GOFLAGS) -trimpath -gcflags=all=-dwarf=false"

# The rows that upgrade start from this release. test/compat/release names it too.
release=0.13.0
release_commit=ceae3f7cc22167cb57cfb1db9abe560a3591484b
cache=${CONCLAVE_KUBE_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/conclave-kube}
release_cache=$cache/releases
# The row "compare with Reloader" runs this version.
reloader=github.com/stakater/Reloader@v1.4.22

work=$(mktemp -d)
own_cluster=''
clean_up() {
	rm -rf "$work"
	if [ -n "$own_cluster" ]; then "$root/bin/kube" down; fi
}
trap clean_up EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

# build_test compiles the test into a binary, which needs no network. The Kubernetes of test/harness/kube has none.
build_test() {
	go test -c -vet=off -o bin/e2e.test ./test/e2e/kube
}

# run_test [PREFIX...] runs the test binary behind a prefix, such as `kube exec --`.
run_test() {
	pattern='^TestKube$'
	if [ -n "$rows" ]; then pattern="$pattern/^($(echo "$rows" | tr ' ' _))\$"; fi
	set -- "$@" "$root/bin/e2e.test" -test.timeout 4h -test.run "$pattern"
	if [ -n "${FAILURES:-}" ]; then set -- "$@" "-failures=$(realpath "$FAILURES")"; fi
	cd test/e2e/kube
	if [ -z "$events" ]; then
		"$@" -test.v
		return
	fi
	# A pipeline has the status of its last command, so a file keeps the test's.
	{
		{ "$@" -test.v=test2json 2>&1 || echo $? >"$work/failed"; } |
			tee /dev/fd/3 |
			go tool test2json -t -p "$(go list .)" >>"$events" || echo $? >"$work/failed"
	} 3>&1 | without_marks
	if [ -f "$work/failed" ]; then return 1; fi
}

# without_marks copies lines without the byte that -test.v=test2json puts before some.
without_marks() {
	mark=$(printf '\026')
	while IFS= read -r line; do
		[ "$line" != "$mark=== NAME  " ] || continue # It tells only test2json that no test is running.
		printf '%s\n' "${line#"$mark"}"
	done
}

load_images() {
	test/e2e/image.sh conclave:e2e "$work/conclave.tar"
	bin/kube load conclave:e2e "$work/conclave.tar"
	bin/kube image --user 65532:65532 conclave-writer:e2e bin/writer=/writer
	# The samples' applications need curl and a shell.
	bin/kube image conclave-curl:e2e $shell
	export CONCLAVE_IMAGE=conclave:e2e CONCLAVE_WRITER_IMAGE=conclave-writer:e2e
}

# prepare_make_rows builds what the rows that run make deploy or make publish would otherwise download.
prepare_make_rows() {
	is_selected "follow the README" || is_selected "deploy from a private registry" ||
		is_selected "publish, verify and install a release" || return 0
	# No test runs the other architecture's image, and building it compiles everything again.
	if [ "${CONCLAVE_TIER:-}" = ci ]; then export ARCHS="${ARCHS:-$(go env GOARCH)}"; fi
	make --silent bin/imagetool $(printf 'bin/linux-%s ' ${ARCHS:-amd64 arm64})
	export PATH="$root/bin/signing-tools/bin:$PATH"
}

# package_chart lets the test install the chart as a release packages it.
package_chart() {
	DIST=$work/chart VERSION=e2e IMAGE=conclave:e2e tools/dist.sh chart
	CONCLAVE_CHART=$(echo "$work"/chart/*.tgz)
	export CONCLAVE_CHART
}

# prepare_release_rows provides what only rows of the release tier need.
prepare_release_rows() {
	bin/kube image conclave-shell:e2e bin/conclave=/conclave $shell
	# The same programs, and another version.
	go build -ldflags '-s -w -X main.version=99.0.0' -o bin/next/node ./cmd/node
	bin/kube image --user 65532:65532 conclave-next:e2e bin/next/node=/node bin/conclave=/conclave
	export CONCLAVE_NEXT_IMAGE=conclave-next:e2e
	# The S3 server's first build needs the network, which the test lacks.
	go -C test/harness/s3/server mod download
	if is_selected "compare with Reloader"; then load_reloader; fi

	for row in "upgrade from" "go back to" "upgrade open clusters from" "upgrade rules from" \
		"pace an upgrade from" "downgrade to"; do
		if is_selected "$row the last release"; then
			load_release
			break
		fi
	done
}

# load_release gives the nodes the release's images, and the test its chart and command line.
load_release() {
	git cat-file -e "$release_commit" 2>/dev/null || return 0 # The row reports that a shallow clone lacks the commit.
	built=$release_cache/$release-$(go env GOARCH)
	[ -d "$built" ] || build_release "$release" "$release_commit" "$built"
	export CONCLAVE_RELEASE="$built"
	bin/kube load "conclave:$release" "$built"/*.tar
	bin/kube image "conclave-shell:$release" "$built/conclave=/conclave" $shell
}

is_selected() {
	echo "$1" | grep -Eqx "${rows:-.*}"
}

# load_reloader builds Reloader once, in its own module: `go install` refuses its replace directives.
load_reloader() {
	go -C "$work" mod download "$reloader"
	source=$(go -C "$work" list -m -f '{{.Dir}}' "$reloader")
	built=$cache/reloader-${reloader#*@}-$(go env GOARCH)
	if [ ! -f "$built" ]; then
		go -C "$source" build -buildvcs=false -ldflags '-s -w' -o "$work/reloader" .
		mv "$work/reloader" "$built.$$" # This may copy to another file system.
		mv "$built.$$" "$built"
	fi
	bin/kube image reloader:e2e "$built=/manager"
	export CONCLAVE_RELOADER_MANIFEST="$source/deployments/kubernetes/reloader.yaml"
}

# build_release VERSION COMMIT FOLDER builds a release's chart, image and command line with its own scripts.
# The folder appears only when it is whole.
build_release() {
	source=$work/source-$1
	mkdir -p "$source" "$release_cache"
	git archive --output "$source.tar" "$2"
	tar -xf "$source.tar" -C "$source"
	arch=$(go env GOARCH)
	make -s -C "$source" bin/imagetool "bin/linux-$arch" VERSION="$1"
	DIST=$source/dist VERSION=$1 IMAGE=conclave:$1 ARCH=$arch "$source/tools/dist.sh" chart image
	cp "$source/bin/linux-$arch/conclave" "$source/dist"
	mv "$source/dist" "$3.$$" # This may copy to another file system.
	mv "$3.$$" "$3"
}

if [ -n "${KUBECONFIG:-}" ] && [ -n "${CONCLAVE_IMAGE:-}" ]; then
	build_test
	run_test
	exit
fi
lacks=$(kube_lacks)
[ -z "$lacks" ] || skip "end-to-end on Kubernetes" "$lacks"
command -v curl >/dev/null || skip "end-to-end on Kubernetes" "needs curl (Debian: curl)"
build_test
prepare_make_rows

if [ -z "$rows" ] || ! bin/kube exec -- true 2>/dev/null; then
	own_cluster=e$(($$ % 1000000)) # Several may run at a time.
	export CONCLAVE_KUBE_NAME="$own_cluster"
	bin/kube up
fi
HELM=$(bin/kube env HELM)
export HELM
shell=$(image_files sh curl cat sleep)
load_images
package_chart
if [ -n "$rows" ] || [ "${CONCLAVE_TIER:-}" = release ]; then prepare_release_rows; fi
run_test "$root/bin/kube" exec --
