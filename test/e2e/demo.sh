#!/bin/sh
# Shows the whole on the Kubernetes that is up, `make kube-up`: installs the chart
# with the programs in bin, asks for a cluster, writes in one pod and reads in
# another. It then delivers config/samples/files, and shows a bad commit stop at
# the trial pod. What it leaves is there to play with.
set -eu
cd "$(dirname "$0")/../.."
image=conclave:demo

show() { # prints a command, then runs it where the cluster is reachable
	echo "\$ $*"
	bin/kube exec -- "$@"
}

in_pod() { # runs the command line as an application in a pod of its own, which may be earlier than the Service
	echo "\$ conclave --endpoint http://cfg:8400 $*     # in a pod"
	bin/kube exec -- kubectl run demo --image="$image" --restart=OnFailure --quiet --command -- \
		/conclave --endpoint http://cfg:8400 "$@" >/dev/null
	bin/kube exec -- kubectl wait --for=jsonpath='{.status.phase}'=Succeeded --timeout=60s pod/demo >/dev/null
	bin/kube exec -- kubectl logs demo
	bin/kube exec -- kubectl delete pod demo --now >/dev/null
}

test/e2e/image.sh "$image" bin/conclave.tar
bin/kube load "$image" bin/conclave.tar
show helm upgrade --install conclave charts/conclave --namespace conclave-system --create-namespace \
	--set image.tag="${image#*:}" --set rbac.restartWorkloads=true --wait
show kubectl apply -f config/samples/raftcluster.yaml
show kubectl wait --for=condition=Ready --timeout=180s raftcluster/cfg
show kubectl get raftcluster,pod -o wide
in_pod put app greeting --value hello
in_pod get app greeting
echo
in_pod status

# The nodes can't pull the sample's image, so this machine's shell stands in for it.
programs=$(for name in sh cat sleep; do command -v $name; done)
libraries=$(for file in $programs; do ldd "$file"; done | grep -o '/[^ ]*' | sort -u)
bin/kube image conclave-shell:demo $programs $(for file in $libraries; do echo "$file=$file"; done)
sample=bin/demo/samples/files
rm -rf bin/demo
cp -R config bin/demo
sed -i 's|curlimages/curl:.*|conclave-shell:demo|' $sample/deployment.yaml
await() { bin/kube exec -- kubectl wait --timeout=180s "$@" >/dev/null; }
status='{.status.conditions[?(@.type=="Ready")]'

echo
echo "An unmodified Deployment gets a merged file."
show kubectl apply -k $sample
await --for=condition=Ready configchannel/web configexport/web
await --for=condition=Available deployment/web
show kubectl get pods --selector app.kubernetes.io/name=web

echo
echo "A commit sets the pool to 0, with which the program can't start. Within a minute, one extra pod tries it."
sed -i 's/pool: 32/pool: 0/' $sample/prod/application.yaml
show kubectl apply -k $sample
await --for=jsonpath="$status.reason}=Withdrawn" configchannel/web
await --for=condition=Ready configexport/web
show kubectl get configchannel/web configexport/web --output "custom-columns=KIND:.kind,STATUS:$status.reason},MESSAGE:$status.message}"
await --for=delete pods --selector conclave.dev/trial
echo "The three pods never got it."
show kubectl get pods --selector app.kubernetes.io/name=web
show kubectl logs deployment/web
echo "Go on with: bin/kube exec -- kubectl ..., and end with: make kube-down"
