// Package consul tests "conclave consul" and the manual's feature flags with real nodes
// and real clients. It holds only tests, which need Linux.
//
// The clients run the snippets of docs/use/consul.md and docs/use/flags.md. The long tier runs
// Node.js, Python and consul-template. The release tier adds Consul, Traefik, Spring, flagd and the loads.
//
// The folders nodejs, template, spring, flagd and flagd-node pin the clients, outside the main module.
package consul
