#!/bin/sh
# signin.sh runs test/e2e/console/keycloak.js against a real Keycloak: with a local node, and with
# the image on a Kubernetes of test/harness/kube. It needs the programs of `make build bin/kube`.
set -eu
cd "$(dirname "$0")/../.."
. test/e2e/lib.sh
version=26.5.6
sha256=fa3dd5df90b9ac006712c2f0991be4e8a6cb30ac538e0439ce2f45fc40f4c692
home=bin/keycloak-$version
trap 'exit 130' INT
trap 'exit 143' TERM

# With an address, the script starts Keycloak there and runs the tests.
if [ $# = 1 ]; then
	files=$(mktemp -d)
	port=$((30000 + $$ % 2000))
	openssl req -x509 -newkey rsa:2048 -nodes -days 1 -subj /CN=keycloak -addext "subjectAltName=IP:$1" \
		-keyout "$files/key.pem" -out "$files/ca.crt" 2>/dev/null
	KC_BOOTSTRAP_ADMIN_PASSWORD=$(openssl rand -hex 16)
	export KC_BOOTSTRAP_ADMIN_USERNAME=admin KC_BOOTSTRAP_ADMIN_PASSWORD KEYCLOAK_URL="https://$1:$port" NODE_EXTRA_CA_CERTS="$files/ca.crt"
	JAVA_OPTS_APPEND=-XX:TieredStopAtLevel=1 $home/bin/kc.sh start-dev --db dev-mem --http-host "$1" --http-port 0 --https-port $port \
		--https-certificate-file "$files/ca.crt" --https-certificate-key-file "$files/key.pem" >bin/keycloak.log 2>&1 &
	keycloak=$!
	trap 'kill $keycloak; wait; rm -rf "$files"' EXIT
	for _ in $(seq 600); do
		grep -q 'Listening on' bin/keycloak.log && break
		kill -0 $keycloak || { tail bin/keycloak.log; exit 1; }
		sleep 1
	done
	node --test --test-reporter=spec test/e2e/console/keycloak.js
	exit
fi

for program in java mvn node openssl; do
	command -v $program >/dev/null || skip "sign-in at Keycloak" "needs $program"
done
if [ ! -d $home ]; then
	archive=bin/keycloak-quarkus-dist-$version.tar.gz
	mvn --quiet --batch-mode dependency:copy -Dartifact=org.keycloak:keycloak-quarkus-dist:$version:tar.gz -DoutputDirectory=bin
	[ "$(openssl dgst -sha256 -r $archive | cut -d ' ' -f 1)" = $sha256 ] || { echo "$archive has another SHA-256 than $sha256" >&2; exit 1; }
	tar -xzf $archive -C bin
	rm $archive
fi
lacks=$(kube_lacks)
if [ -n "$lacks" ]; then
	test/e2e/signin.sh 127.0.0.1
	skip "sign-in at Keycloak on Kubernetes" "$lacks"
fi
export CONCLAVE_KUBE_NAME="s$(($$ % 1000000))" CONCLAVE_IMAGE=conclave:signin
trap 'bin/kube down' EXIT
bin/kube up
test/e2e/image.sh $CONCLAVE_IMAGE bin/conclave.tar
bin/kube load $CONCLAVE_IMAGE bin/conclave.tar
bin/kube exec -- helm install conclave charts/conclave --namespace conclave-system --create-namespace --set image.tag=signin --wait
bin/kube exec -- test/e2e/signin.sh 10.99.0.1 # the control plane's address, which pods reach
