#!/bin/sh
# deploy.sh builds and pushes IMAGE (REGISTRY/NAME:TAG), and installs or upgrades the operator with it. HELM_FLAGS has
# more flags for `helm upgrade`. `make deploy` calls it. It needs Go, make and Helm, but neither kubectl nor Docker.
set -eu
cd "$(dirname "$0")/.."
. tools/lib.sh
: "${IMAGE:?}" "${VERSION:?}"
helm=${HELM:-helm}
release=conclave
namespace=conclave-system

# current_context prints the kubeconfig's current context. As for kubectl, the first file that sets one wins.
# A file may be YAML or JSON.
current_context() {
	echo "${KUBECONFIG:-$HOME/.kube/config}" | tr : '\n' | while IFS= read -r file; do
		if [ -f "$file" ]; then sed -n 's/^ *"\{0,1\}current-context"\{0,1\}: *//p' "$file"; fi
	done | tr -d "\"',\r" | grep . | head -n 1
}

# check_flags refuses Helm's flags that would send the release elsewhere than this script announces.
check_flags() {
	for flag; do
		case $flag in
		--kube-context* | --kubeconfig* | --kube-apiserver*)
			fail "HELM_FLAGS can't have ${flag%%=*}. To choose the cluster, set HELM_KUBECONTEXT or KUBECONFIG."
			;;
		--namespace* | -n*)
			fail "HELM_FLAGS can't have ${flag%%=*}. For another namespace than $namespace, run make image-push, and then Helm."
			;;
		esac
	done
}

# release_in STATE... prints the release's name if the release is in one of these states.
release_in() {
	"$helm" list --namespace "$namespace" --filter "^$release\$" --short "$@" ||
		fail "Helm can't list the releases in the context $context. Nothing was pushed or installed."
}

# The flags are only split at spaces. A shell that evaluated them could expand a list such as {a,b}.
set -f
set -- ${HELM_FLAGS:-}
need "$helm"
need_registry
check_flags "$@"
[ -z "${HELM_KUBEAPISERVER:-}" ] || fail "HELM_KUBEAPISERVER would override the context's server. Unset it."
context=${HELM_KUBECONTEXT:-$(current_context)}
[ -n "$context" ] || fail "The kubeconfig has no current context. Run kubectl config use-context NAME, or set HELM_KUBECONTEXT."
# Helm gets the context by its name, because the user may switch to another one during the build.
export HELM_KUBECONTEXT="$context"
echo "Deploying to the kubectl context $context, in the namespace $namespace."

# This also finds an unreachable cluster before the build.
pending=$(release_in --pending)
[ -z "$pending" ] || fail "Another Helm command is changing the release, or was killed. If none runs, undo its change:
  helm --kube-context $context --namespace $namespace rollback $release
If it was the first installation, use uninstall instead of rollback."
installed=$(release_in --deployed --failed)
if [ -z "$installed" ]; then
	# Only a first installation gets this value, so that an upgrade doesn't grant a permission that the user has removed.
	# It is the first values file, because --set would override the user's files.
	echo 'rbac: {restartWorkloads: true}' >"$work/values.yaml"
	set -- --values "$work/values.yaml" "$@"
fi

echo "Building and pushing $IMAGE. The first build takes some minutes."
push_image
echo "Pushed $IMAGE@$digest. Helm now waits for the operator; the nodes must be able to pull that image."

# The digest goes into image.tag. In image.digest, it would override the tag of a later `helm upgrade`.
"$helm" upgrade --install "$release" charts/conclave --namespace "$namespace" --create-namespace \
	--reset-then-reuse-values --wait --set "image.repository=${IMAGE%:*},image.tag=${IMAGE##*:}@$digest,image.digest=" "$@" ||
	fail "Helm failed. If it waited in vain, see: kubectl --context $context --namespace $namespace describe pods
A private registry needs pull secrets; see docs/operate/install.md#from-a-private-registry
If there is no pod, the events say what refused it, such as OpenShift's security context constraints:
  kubectl --context $context --namespace $namespace get events
Helm keeps no value of a failed upgrade, so pass the same HELM_FLAGS again."
