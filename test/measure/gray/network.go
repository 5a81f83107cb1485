//go:build linux

package main

import (
	"errors"
	"fmt"
	"slices"
)

// Each trial (one fault on one new cluster) has this subnet on its own bridge, with no route to anywhere else.
const (
	// clientIP is where the readers and the operator run. It is also the Service's address.
	clientIP = "10.77.0.1"
	// kubeletIP is the source of the probes and of the harness's own writes. No fault drops its packets.
	kubeletIP = "10.77.0.2"

	clientPort  = "32000"
	peerPort    = "32001"
	opsPort     = "32002"
	gossipPort  = "32003"
	tlsPort     = "32004"
	servicePort = "32100"
	serviceURL  = "http://" + clientIP + ":" + servicePort
)

// usualMembers is the size of a cluster, unless a scene has another.
const usualMembers = 3

var allMemberNames = []string{"a", "b", "c", "d", "e"}

func memberIP(index int) string {
	return fmt.Sprintf("10.77.0.%d", 11+index)
}

func memberNamespace(clientNamespace, name string) string {
	return clientNamespace + "-" + name
}

// bridgePort returns the name of the bridge's interface that leads to a member.
func bridgePort(name string) string {
	return "to-" + name
}

// makeNetwork creates the clients' namespace, which holds the bridge, and a namespace for each member.
func makeNetwork(clientNamespace string, memberNames []string) error {
	err := addNamespace(clientNamespace,
		"link add br0 address 02:00:00:00:00:01 type bridge",
		"link set br0 up",
		"address add "+clientIP+"/24 dev br0",
		"address add "+kubeletIP+"/24 dev br0")
	if err != nil {
		return err
	}
	for i, name := range memberNames {
		err := addNamespace(memberNamespace(clientNamespace, name),
			"link add eth0 type veth peer name "+bridgePort(name)+" netns "+clientNamespace,
			"link set eth0 up",
			"address add "+memberIP(i)+"/24 dev eth0")
		if err != nil {
			return err
		}
		if err := runIP(clientNamespace, "link set "+bridgePort(name)+" master br0 up"); err != nil {
			return err
		}
	}
	return nil
}

func addNamespace(namespace string, setup ...string) error {
	if err := execute("ip", "netns", "add", namespace); err != nil {
		return err
	}
	return errors.Join(runIP(namespace, "link set lo up"), runIP(namespace, setup...))
}

// removeNetwork deletes a trial's namespaces. It ignores errors, because a failed makeNetwork leaves only some
// of them.
func removeNetwork(clientNamespace string, memberNames []string) {
	for _, name := range memberNames {
		_ = execute("ip", "netns", "delete", memberNamespace(clientNamespace, name))
	}
	_ = execute("ip", "netns", "delete", clientNamespace)
}

func runIP(namespace string, commands ...string) error {
	return executeScript(commands, "ip", "-n", namespace, "-batch", "-")
}

// setChain atomically replaces an nftables table with a table that has a single chain.
func setChain(namespace, table, hook string, rules ...string) error {
	opening := []string{
		"table ip " + table, // Deleting a missing table would fail.
		"delete table ip " + table,
		"table ip " + table + " {",
		"chain rules {",
		hook + ";",
	}
	script := slices.Concat(opening, rules, []string{"}", "}"})
	return executeScript(script, "ip", "netns", "exec", namespace, "nft", "-f", "-")
}
