// Package consul tests "conclave consul" and the manual's feature flags with real nodes
// and real clients. It holds only tests, which need Linux and skip themselves with -short.
//
// The clients run the snippets of docs/use/consul.md and docs/use/flags.md. make test runs Node.js,
// Python and consul-template. make evidence-consul passes -all, which adds Consul, Traefik,
// Spring, flagd and the loads. A test whose program is missing says SKIPPED.
//
// The folders nodejs, template, spring, flagd and flagd-node pin the clients, outside the main module.
package consul
