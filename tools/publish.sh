#!/bin/sh
# publish.sh makes the release VERSION. It builds dist/, pushes IMAGE (REGISTRY/NAME:TAG) and the chart, attaches the
# image's SBOMs, and signs the image and the chart. `make publish` calls it. After a failure, run it again.
#
#   COSIGN_KEY  the private key, as for cosign's --key. No transparency log is contacted then.
#               Without it, cosign signs keylessly, and Sigstore's public log records the signer and the digests.
#   GH_REPO     a repository on GitHub, which gets a draft release with the files of dist/; needs gh
#   CHARTS      the folder of the chart's repository. For the image registry.example/team/conclave, the default is
#               registry.example/team/charts. Docker Hub has no such folders, so it needs docker.io/USER.
#   PLAIN_HTTP  1 for a registry on loopback that has no TLS
set -eu
cd "$(dirname "$0")/.."
. tools/lib.sh
: "${IMAGE:?}" "${VERSION:?}" "${ARCHS:?}"
helm=${HELM:-helm}
repository=${IMAGE%:*}
charts=${CHARTS:-${repository%/*}/charts}
export SYFT_CHECK_FOR_APP_UPDATE=false

# sign SUBCOMMAND ARGUMENT... runs `cosign sign` or `cosign attest`.
sign() {
	if [ -n "${COSIGN_KEY:-}" ]; then
		cosign "$@" --key "$COSIGN_KEY" --use-signing-config=false --tlog-upload=false
	else
		cosign "$@"
	fi
}

check_source() {
	echo "$VERSION" | grep -Eqx 'v[0-9]+\.[0-9]+\.[0-9]+(-(alpha|beta|rc)\.?[0-9]+)?' ||
		fail "VERSION=$VERSION is no release, such as v1.2.3. Commit your changes, and tag the commit."
	git tag --points-at HEAD | grep -qxF "$VERSION" || fail "This commit doesn't have the tag $VERSION. Tag it, or check that tag out."
	changes=$(git status --porcelain)
	[ -z "$changes" ] || fail "The work tree differs from its commit, so nobody could build this release again. Publish from a fresh clone.
$changes"
}

# attach_sboms attaches one SBOM for each architecture to the image, and adds them to dist/.
attach_sboms() {
	for arch in $ARCHS; do
		sbom=dist/conclave-$VERSION-image-$arch.spdx.json
		syft scan --quiet --platform "linux/$arch" --output "spdx-json=$sbom" "registry:$repository@$digest"
		sign attest --type spdxjson --predicate "$sbom" "$repository@$digest"
	done
	DIST=dist tools/dist.sh checksums
}

need "$helm" cosign syft git ${GH_REPO:+gh}
need_registry
check_source
if [ -n "${COSIGN_KEY:-}" ]; then
	cosign public-key --key "$COSIGN_KEY" >/dev/null || fail "cosign can't read COSIGN_KEY=$COSIGN_KEY. Nothing was pushed."
fi
make --silent --no-print-directory bin/imagetool
bin/imagetool check "$repository" "$charts/conclave" || fail "Nothing was pushed."

# A release must not lack the parts that make dist would skip.
STRICT=1 make --no-print-directory dist IMAGE="$IMAGE" VERSION="$VERSION"
push_image
attach_sboms
sign sign --recursive "$repository@$digest"
# The chart comes last, so that nobody can install it before its image is signed.
push_chart
sign sign "$charts/conclave@$chart_digest"
if [ -n "${GH_REPO:-}" ]; then
	gh release create "$VERSION" --draft --verify-tag --title "$VERSION" --notes '' dist/*
fi

echo "Published the image $IMAGE@$digest"
echo "Published the chart oci://$charts/conclave:${VERSION#v}@$chart_digest"
