#!/bin/sh
# check-demo.sh demo|kube-demo runs that target of make, and checks what it prints.
# kube-demo gets a Kubernetes with a name of its own, which is removed afterwards.
set -eu
cd "$(dirname "$0")/../.."
. test/e2e/lib.sh
target=${1:-}
work=$(mktemp -d)
own_cluster=''
clean_up() {
	rm -rf "$work"
	if [ -n "$own_cluster" ]; then bin/kube down; fi
}
trap clean_up EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

fail() {
	echo "make $target: $*" >&2
	exit 1
}

run_target() {
	# A pipeline has the status of its last command, so a file keeps that of make.
	{ make "$target" 2>&1 || echo $? >"$work/failed"; } | tee "$work/output"
	[ ! -f "$work/failed" ] || fail "exit status $(cat "$work/failed")"
}

# expect COUNT PATTERN checks how many whole lines of the output match an extended regular expression.
expect() {
	count=$(grep -Ecx -- "$2" "$work/output") || :
	[ "$count" = "$1" ] || fail "$count lines match '$2', want $1"
}

check_demo() {
	run_target
	expect 1 '\(exit status 8\)'
	expect 1 '# The good value reached 10 of 10 programs, and the bad value 1\.'
}

check_kube_demo() {
	lacks=$(kube_lacks)
	[ -z "$lacks" ] || skip "make kube-demo" "$lacks"
	own_cluster=d$(($$ % 1000000))
	export CONCLAVE_KUBE_NAME="$own_cluster"
	run_target
	# The demo compares each output with the tutorial. These lines show that it ran every step.
	expect 1 'raftcluster\.conclave\.dev/cfg condition met'
	expect 1 '  pool: 32'
	expect 1 'ConfigMap web-prod is current\. The export rejected release .* exited with code 1 \(Error\)\. To see why its trial failed, run .kubectl .* 3 of 3 pods work\.'
	expect 1 '  pool: 64'
	expect 1 'Go on with: .* make kube-down'

	make kube-down
	for left in /var/lib/conclave-kube/"$own_cluster" /run/netns/"$own_cluster"-*; do
		[ ! -e "$left" ] || fail "make kube-down left $left"
	done
}

case $target in
demo) check_demo ;;
kube-demo) check_kube_demo ;;
*) echo "usage: check-demo.sh demo|kube-demo" >&2 && exit 2 ;;
esac
echo "make $target prints what it should."
