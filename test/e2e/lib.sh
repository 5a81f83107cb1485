# Functions that the scripts beside this file share. They expect the repository's root as the working directory.

# skip WHAT WHY ends a script that this machine can't run. With STRICT=1, that is a failure.
skip() {
	echo "SKIPPED: $1: $2"
	if [ "${STRICT:-}" = 1 ]; then exit 1; fi
	exit 0
}

# kube_lacks prints in one line what this machine lacks for Conclave on a Kubernetes of test/harness/kube.
# It prints nothing if all is there.
kube_lacks() {
	if [ "$(uname -s)" != Linux ]; then
		echo "needs Linux"
	elif [ ! -x bin/kube ]; then
		echo "bin/kube is missing: run make bin/kube" >&2
		return 1
	elif ! command -v micromamba >/dev/null; then
		echo "needs micromamba"
	elif ! report=$(bin/kube doctor 2>&1); then
		echo "$report" | sed 's/^kube: //' | paste -s -d ';' -
	fi
}

# libraries_of FILE... prints the shared libraries that programs of this machine need.
libraries_of() {
	for file; do ldd "$file"; done | grep -o '/[^ ]*' | sort -u
}

# image_files NAME... prints the arguments of `kube image` for programs in the PATH and their libraries.
image_files() {
	programs=$(for name; do command -v "$name" || { echo "$name is not in the PATH" >&2; exit 1; }; done) || return
	echo "$programs"
	for library in $(libraries_of $programs); do echo "$library=$library"; done
}
