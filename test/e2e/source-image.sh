#!/bin/sh
# source-image.sh runs the `docker build` in the Dockerfile's comment with buildah, and then the image's programs.
# It reaches no registry: the base image is made from this machine's Go, and reads this machine's Go caches.
# The nodes listen on loopback, at SOURCE_IMAGE_PORT and the 22 ports after it.
set -eu
cd "$(dirname "$0")/../.."
. test/e2e/lib.sh
what="the image from source"
[ "$(uname -s)" = Linux ] || skip "$what" "needs Linux"
[ "$(id -u)" = 0 ] || skip "$what" "needs root"
command -v buildah >/dev/null || skip "$what" "needs buildah (Debian: buildah)"
PATH=$PATH:/usr/sbin # for chroot
port=${SOURCE_IMAGE_PORT:-18500}

work=$(mktemp -d)
nodes=''
clean_up() {
	if [ -n "$nodes" ]; then
		kill "$nodes" 2>/dev/null || :
		wait "$nodes" || :
	fi
	rm -rf "$work"
}
trap clean_up EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

fail() {
	echo "$what: $*" >&2
	exit 1
}

# build keeps all that buildah writes in the work folder. TMPDIR holds the Dockerfile's cache mounts.
build() {
	TMPDIR=$work buildah --root "$work/root" --runroot "$work/run" --storage-driver vfs "$@"
}

# make_base_image stands in for the Dockerfile's golang image, with Go and a shell.
make_base_image() {
	base=$(sed -n 's/^FROM .*\(golang:[0-9.]*\) AS build$/\1/p' Dockerfile)
	wanted=golang:$(sed -n 's/^go \([0-9]*\.[0-9]*\).*/\1/p' go.mod)
	[ "$base" = "$wanted" ] || fail "the Dockerfile builds on '$base', but go.mod needs $wanted"
	container=$(build from scratch)
	tree=$(build mount "$container")
	mkdir -p "$tree/usr/local" "$tree/bin" "$tree/tmp"
	cp -RL "$(go env GOROOT)" "$tree/usr/local/go"
	cp -L /bin/sh "$tree/bin"
	cp -L --parents $(libraries_of /bin/sh) "$tree"
	build config --env PATH=/usr/local/go/bin:/bin --env HOME=/root --env GOPATH=/go --env GOTOOLCHAIN=local \
		--env GOPROXY=file:///host/modules --env GOSUMDB=off --env GOCACHE=/host/go-build "$container"
	build commit --quiet --rm "$container" "docker.io/library/$base" >/dev/null
}

build_from_source() {
	arguments=$(sed -n 's/^#  *docker build \(--target source .*\)/\1/p' Dockerfile)
	[ -n "$arguments" ] || fail "the Dockerfile shows no docker build from source"
	eval "set -- $arguments"
	go mod download # The build gets its modules from this machine's cache.
	build build --isolation chroot --pull-never --iidfile "$work/image" \
		--volume "$(go env GOMODCACHE)/cache/download:/host/modules:ro" --volume "$(go env GOCACHE):/host/go-build" "$@"
	image=$(sed 's/^sha256://' "$work/image")
	user=$(build inspect --type image --format '{{.OCIv1.Config.User}}' "$image")
	[ "$user" = 65532:65532 ] || fail "the image runs as '$user', want 65532:65532"
	tree=$(build mount "$(build from --pull-never "$image")")
}

# in_image COMMAND... replaces this shell with a program that sees only the image's files, as the image's user.
in_image() {
	exec env -i "$(command -v chroot)" --userspec "$user" "$tree" "$@"
}

check_programs() {
	files=$(ls -A "$tree" | paste -s -d ' ' -)
	[ "$files" = "conclave node operator" ] || fail "the image holds '$files', want its three programs"
	built=bin/linux-$(go env GOARCH)
	make --silent "$built"
	for program in $files; do
		cmp "$tree/$program" "$built/$program" || fail "/$program differs from the program of make image"
		version=$(in_image "/$program" --version)
		echo "/$program --version: $version"
		echo "$version" | grep -qF "$(tools/version.sh)" || fail "/$program doesn't name the work tree's version"
	done
}

check_cluster() {
	install -d -o "${user%:*}" "$tree/data"
	: >"$work/nodes.log"
	in_image /node dev --dir /data --base-port "$port" >>"$work/nodes.log" 2>&1 &
	nodes=$!
	for _ in $(seq 300); do
		grep -q 'Three nodes run' "$work/nodes.log" && break
		kill -0 "$nodes" 2>/dev/null || break
		sleep 0.2
	done
	grep -q 'Three nodes run' "$work/nodes.log" || fail "the nodes didn't start: $(cat "$work/nodes.log")"
	(in_image /conclave put shop greeting --value Hello --endpoint "http://127.0.0.1:$port")
	value=$(in_image /conclave get shop greeting --endpoint "http://127.0.0.1:$((port + 10))")
	[ "$value" = Hello ] || fail "another node reads '$value', want Hello"
}

make_base_image
build_from_source
check_programs
check_cluster
echo "The image from source runs: three nodes stored a key and returned it."
