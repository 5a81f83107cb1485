#!/bin/sh
# dist.sh PART... writes parts of a release into the directory DIST. `make dist`
# runs all of them.
#
#   archives   node, conclave and kubectl-conclave for each of PLATFORMS; no node for Windows
#   chart      the packaged chart, with IMAGE as its default image, pinned to DIGEST if that is set; needs HELM
#   schemas    a JSON Schema of each resource, as KIND_v1.json
#   readers    the Python and Node.js readers as packages; needs pip and npm
#   image      the image of the programs in bin/linux-ARCH; needs bin/imagetool
#   checksums  SHA256SUMS of everything in DIST
set -eu
cd "$(dirname "$0")/.."
: "${DIST:?}" "${VERSION:?}"
export CGO_ENABLED=0
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$DIST"

archives() {
	for platform in $PLATFORMS; do
		os=${platform%/*} arch=${platform#*/} programs='node conclave' suffix='' format=tar.gz
		if [ "$os" = windows ]; then programs=conclave suffix=.exe format=zip; fi
		set --
		for program in $programs; do
			GOOS=$os GOARCH=$arch go build -trimpath -ldflags "-s -w -X main.version=$VERSION" -o "$work/$program$suffix" "./cmd/$program"
			set -- "$@" "--add-file=$work/$program$suffix"
		done
		cp "$work/conclave$suffix" "$work/kubectl-conclave$suffix"
		set -- "$@" "--add-file=$work/kubectl-conclave$suffix"
		# git writes both formats, with the commit's time and without local owners.
		name=conclave-$VERSION-$os-$arch
		git -c tar.umask=022 archive --prefix="$name/" "$@" --output "$DIST/$name.$format" HEAD \
			LICENSE ':(glob)*.md' docs examples config/argocd config/crd config/helm-plugin config/kustomize config/monitoring config/samples
	done
}

chart() {
	cp -R charts/conclave "$work/chart"
	sed "s|^  repository: conclave\$|  repository: ${IMAGE%:*}|" charts/conclave/values.yaml >"$work/chart/values.yaml"
	# The digest is no value, because `--set image.tag=` would drop it there, or an earlier chart's would be reused.
	sed "s|^  conclave.dev/image-digest: .*|  conclave.dev/image-digest: \"${DIGEST:-}\"|" \
		charts/conclave/Chart.yaml >"$work/chart/Chart.yaml"
	# Helm needs a semantic version. Any other name becomes a pre-release.
	case ${VERSION#v} in
	[0-9]*.[0-9]*.[0-9]*) version=${VERSION#v} ;;
	*) version=$(sed -n 's/^version: //p' charts/conclave/Chart.yaml)-g$VERSION ;;
	esac
	"$HELM" package "$work/chart" --version "$version" --app-version "${IMAGE##*:}" --destination "$DIST" >/dev/null
}

schemas() {
	go run ./internal/crdschema "$DIST" config/crd/*.yaml
}

readers() {
	if ! python3 -m pip --version >/dev/null 2>&1 || ! command -v npm >/dev/null; then
		echo "SKIPPED: the readers' packages need pip and npm (Debian: python3-pip npm)"
		[ "${STRICT:-}" != 1 ]
		return
	fi
	# pip and npm must both accept the version. Any other name becomes a suffix of the source's version.
	version=${VERSION#v}
	if ! echo "$version" | grep -Eqx '[0-9]+\.[0-9]+\.[0-9]+(-(alpha|beta|rc)\.?[0-9]+)?'; then
		released=$(sed -n 's/^  "version": "\(.*\)",$/\1/p' examples/package.json)
		suffix=$(printf %s "${VERSION#"$released"-}" | tr -cs 'A-Za-z0-9' .)
		version=$released+$suffix
	fi
	cp -R examples "$work/readers"
	cp LICENSE "$work/readers"
	sed "s/^  \"version\": .*/  \"version\": \"$version\",/" examples/package.json >"$work/readers/package.json"
	python3 -m pip wheel --quiet --disable-pip-version-check --no-deps --wheel-dir "$DIST" "$work/readers"
	npm pack --loglevel=error --offline --no-update-notifier --pack-destination "$DIST" "$work/readers" >/dev/null
}

image() {
	bin/imagetool save "$VERSION" "$IMAGE" "$DIST/conclave-$VERSION-image-$ARCH.tar" "bin/linux-$ARCH"
}

checksums() {
	sum=sha256sum
	command -v $sum >/dev/null || sum='shasum -a 256'
	rm -f "$DIST/SHA256SUMS"
	(cd "$DIST" && $sum -- *) >"$work/SHA256SUMS"
	mv "$work/SHA256SUMS" "$DIST"
}

for part; do
	case $part in
	archives | chart | schemas | readers | image | checksums) "$part" ;;
	*) echo "dist.sh: unknown part $part; use archives, chart, schemas, readers, image or checksums" >&2 && exit 2 ;;
	esac
done
