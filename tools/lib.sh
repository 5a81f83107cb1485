# The functions of deploy.sh and publish.sh, and their temporary folder.

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

fail() {
	echo "$*" >&2
	exit 1
}

# need PROGRAM... ends the script unless all programs are installed.
need() {
	for program; do
		command -v "$program" >/dev/null || fail "This command needs $program. Install it, or add it to the PATH."
	done
}

# need_registry ends the script unless IMAGE starts with a registry's host. As for Docker, a host has a dot or a port,
# or is localhost.
need_registry() {
	case $IMAGE in
	*@*) fail "IMAGE=$IMAGE has a digest. Give a name, with or without a tag." ;;
	localhost/* | *[.:]*/*) ;;
	*) fail "IMAGE=$IMAGE names no registry. Give one that you may push to, as in IMAGE=registry.example/conclave or IMAGE=docker.io/USER/conclave." ;;
	esac
}

# push_image builds and pushes IMAGE, and sets the variable digest.
push_image() {
	make --silent --no-print-directory image-push IMAGE="$IMAGE" VERSION="$VERSION" DIGEST_FILE="$work/digest"
	digest=$(cat "$work/digest")
}

# push_chart pushes the chart into the folder $charts with $helm, and sets the variable chart_digest. This chart names
# the image by $digest, so its signature covers what runs. The chart in dist/ names only the tag, because it also serves
# the image's archive.
push_chart() {
	DIST=$work DIGEST=$digest HELM=$helm tools/dist.sh chart
	# With this flag, Helm uses only HTTP. The other tools try both schemes on loopback.
	if [ "${PLAIN_HTTP:-}" = 1 ]; then
		set -- --plain-http
	fi
	pushed=$("$helm" push "$@" "$work/conclave-${VERSION#v}.tgz" "oci://$charts" 2>&1) || fail "$pushed"
	chart_digest=$(echo "$pushed" | sed -n 's/^Digest: //p')
	[ -n "$chart_digest" ] || fail "helm push printed no digest, so the chart can't be signed: $pushed"
}
