#!/bin/sh
# Runs docs/learn/kubernetes.md on the Kubernetes of `make kube-up`, with the programs in bin.
# It fails if a command fails, or doesn't print each line of the text block below it.
# In such a line, ... stands for anything. The cluster and the sample stay.
set -eu
cd "$(dirname "$0")/../.."
. test/e2e/lib.sh
image=conclave:demo
work=bin/demo

show() { # prints a command, then runs it where the cluster is reachable
	echo "\$ $*"
	bin/kube exec -- "$@"
}

# These commands replace the README's installation, which also compiles for a second architecture.
test/e2e/image.sh "$image" bin/conclave.tar
bin/kube load "$image" bin/conclave.tar
show helm upgrade --install conclave charts/conclave --namespace conclave-system --create-namespace \
	--set image.tag="${image#*:}" --set rbac.restartWorkloads=true --wait
show kubectl apply -f config/samples/quickstart.yaml
show kubectl wait --for=condition=Ready raftcluster/cfg --timeout=3m

# The nodes reach no public registry, so this machine's shell stands in for the sample's image.
bin/kube image conclave-shell:demo $(image_files sh cat sleep)
rm -rf $work
mkdir $work
cp -R config $work
sed -i 's|curlimages/curl:.*|conclave-shell:demo|' $work/config/samples/files/deployment.yaml

awk -v work=$work '
	/^```sh$/ { file = sprintf("%s/%02d.sh", work, ++n); next }
	/^```text$/ { file = sprintf("%s/%02d.text", work, n); next }
	/^```/ { file = "" }
	file { print > file }' docs/learn/kubernetes.md
for step in "$work"/*.sh; do
	echo
	sed 's/^/$ /' "$step"
	status=0
	bin/kube exec -- sh -ec "cd '$PWD/$work' && . '$PWD/$step'" >$work/output 2>&1 || status=$?
	cat $work/output
	[ $status = 0 ] || exit $status
	[ -f "${step%.sh}.text" ] || continue
	while IFS= read -r line; do
		pattern=$(printf '%s\n' "$line" | sed 's/[][\.*^$+?(){}|]/\\&/g; s/\\\.\\\.\\\./.*/g; s/  */ +/g')
		grep -Eqx -- "$pattern *" $work/output || { echo "The page shows a line that the output lacks: $line" >&2; exit 1; }
	done <"${step%.sh}.text"
done
echo
echo "Go on with: bin/kube exec -- kubectl ..., and end with: make kube-down"
