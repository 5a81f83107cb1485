#!/bin/sh
# build.sh FOLDER builds the Kubernetes that go.mod pins, for `kube up --programs FOLDER`.
#
# To update it, change k8s.io/kubernetes and the replace lines in go.mod, and run `go mod tidy`.
# Build this module only here: with other flags, Go compiles all of Kubernetes a second time.
set -eu
mkdir -p "$1"
folder=$(realpath "$1")
cd "$(dirname "$0")"

# Without these variables the servers report v0.0.0-master, and no chart that requires a version can be installed.
version=$(go list -m -f '{{.Version}}' k8s.io/kubernetes)
variable=k8s.io/component-base/version
ldflags="-s -w -X $variable.gitVersion=$version -X $variable.gitTreeState=clean"
ldflags="$ldflags -X $variable.gitMajor=1 -X $variable.gitMinor=$(echo "$version" | cut -d . -f 2)"

# Inlining is off, because it makes the build longer. The standard library keeps it, because the runtime's speed
# depends on it. For a package that matches both patterns, go takes the later flag.
build() {
	CGO_ENABLED=0 go build -trimpath -buildvcs=false -pgo=off -gcflags='all=-dwarf=false -l' -gcflags=std=-dwarf=false \
		-ldflags="$ldflags" -o "$folder/$1" "$2"
}
build hyperkube .
build kubectl ./kubectl
for server in kube-apiserver kube-controller-manager kube-scheduler kubelet kube-proxy; do
	ln -sf hyperkube "$folder/$server"
done
