#!/bin/sh
# kube.sh [ROW] runs the rows of TestKube. It needs the programs of `make build bin/writer bin/kube`.
#
# It starts a Kubernetes of test/kube, and removes it again whatever happens. A named row uses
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

# The rows "upgrade from VERSION" start from these commits.
releases='
0.2.0=cb7a05bbc0bc41c40de417f6b8c7036bd7e7cf02
0.3.0=fd9ea61124434ec2904e151ffae693b01514b107
0.4.0=fb3cae3eecf8629933ddcabde47317816a344e02
0.5.0=fa75a137ce82b1d163586251a3cbae37e3a6fbf4
0.6.0=e7cf30fdd0cbe554541b5bedbd728a91ad66b032
0.7.0=a00e0cf9d9816e44eb02d94619b7e36f06883bfc
0.8.0=9282f4e1e532a1b1b46bdb5ed741ee64b24a00a2
0.9.0=6b7dcd9b7a483cb874cc70a475b8476fe52c5e75
0.10.0=39d7f3fe39f4df9da9c45395b1d70a65e8cd7b33
0.11.0=41ff4234dfc8971c240e8265de212ba6849db9d8'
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

# build_test compiles the test as the programs are compiled, so it shares their packages.
# The binary needs no network, which the Kubernetes of test/kube lacks.
build_test() {
	CGO_ENABLED=0 go test -c -vet=off -trimpath -o bin/e2e.test ./test/e2e/kube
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
	make --silent bin/imagetool bin/linux-amd64 bin/linux-arm64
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
	CGO_ENABLED=0 go build -trimpath -ldflags '-s -w -X main.version=99.0.0' -o bin/next/node ./cmd/node
	bin/kube image --user 65532:65532 conclave-next:e2e bin/next/node=/node bin/conclave=/conclave
	export CONCLAVE_NEXT_IMAGE=conclave-next:e2e
	# The S3 server's first build needs the network, which the test lacks.
	go -C test/harness/s3/server mod download
	if is_selected "compare with Reloader"; then load_reloader; fi

	export CONCLAVE_RELEASED_CHARTS="$work/released"
	mkdir "$CONCLAVE_RELEASED_CHARTS"
	for release in $releases; do
		version=${release%=*} commit=${release#*=}
		is_selected "upgrade from $version" || is_selected "paced upgrade from $version" ||
			is_selected "go back to $version" || is_selected "downgrade to $version" || continue
		git cat-file -e "$commit" 2>/dev/null || continue # The row reports that a shallow clone lacks the commit.
		built=$release_cache/$version-$(go env GOARCH)
		[ -d "$built" ] || build_release "$version" "$commit" "$built"
		ln -s "$(realpath "$built")" "$CONCLAVE_RELEASED_CHARTS/$version"
		bin/kube load "conclave:$version" "$built"/*.tar
		bin/kube image "conclave-shell:$version" "$built/conclave=/conclave" $shell
		if is_selected "downgrade to $version"; then load_unversioned "$version" "$built"/*.tar; fi
	done
}

# load_unversioned VERSION ARCHIVE loads a release's image under a tag that is no version number.
load_unversioned() {
	mkdir "$work/image-$1"
	tar -xf "$2" -C "$work/image-$1"
	sed -i "s/conclave:$1/conclave:unversioned-$1/" "$work/image-$1/manifest.json"
	tar -cf "$work/image-$1.tar" -C "$work/image-$1" .
	bin/kube load "conclave:unversioned-$1" "$work/image-$1.tar"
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
		CGO_ENABLED=0 go -C "$source" build -trimpath -buildvcs=false -ldflags '-s -w' -o "$work/reloader" .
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
	make -s -C "$source" build VERSION="$1"
	DIST=$source/dist VERSION=$1 IMAGE=conclave:$1 "$source/tools/dist.sh" chart image
	cp "$source/bin/conclave" "$source/dist"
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
