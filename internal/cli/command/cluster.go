package command

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// ClusterName names the cluster for people, as in "prod at https://cfg.example:8443".
// Call ReachCluster first.
func (env *Env) ClusterName() string {
	cluster := env.Kube.Cluster
	if cluster != nil {
		name := fmt.Sprintf("RaftCluster %s/%s", cluster.Namespace, cluster.Name)
		if env.Kube.config.Context != "" {
			name += " in kubeconfig context " + env.Kube.config.Context
		}
		return name
	}
	address := "an unknown address"
	if len(env.Endpoints) > 0 {
		address = withoutUser(env.Endpoints[0])
	}
	if env.contextName != "" {
		return env.contextName + " at " + address
	}
	return address
}

// withoutUser returns a URL without its user, password and final slash.
func withoutUser(address string) string {
	parsed, err := url.Parse(address)
	if err != nil {
		return "an invalid address"
	}
	parsed.User = nil
	return strings.TrimSuffix(parsed.String(), "/")
}

// warnOfUnusedContext warns if the user selected a saved context (see "conclave context"), and the command goes
// to another cluster. The command's urls come from the named flag, such as "endpoint", the named environment
// variable, or the default. usesKube is set if it connects through kubectl instead.
func (env *Env) warnOfUnusedContext(flag, variable string, urls []string, usesKube bool) {
	// The context is in use.
	if env.contextName != "" {
		return
	}
	saved, err := env.ReadContexts()
	if err != nil {
		saved = &Contexts{} // The command doesn't need the file.
	}
	nameFromEnv := env.Getenv("CONCLAVE_CONTEXT")
	name := cmp.Or(nameFromEnv, saved.Current)
	// A context from "context use" is only a default, which a flag or the kubectl plugin overrides without a
	// warning. A context from CONCLAVE_CONTEXT gets the warning in that case too.
	overridesDefault := usesKube || env.Changed(flag)
	if name == "" || (nameFromEnv == "" && overridesDefault) {
		return
	}
	at, err := saved.Find(name)
	// Don't warn if the command reaches the context's cluster anyway. A context holds client ports, so for the
	// operations ports in --ops, only the hosts are compared.
	if err == nil && !usesKube && shareNode(saved.Contexts[at].Endpoints, urls, flag == "ops") {
		return
	}
	unused := fmt.Sprintf("the current context %q", name)
	if nameFromEnv != "" {
		unused = "CONCLAVE_CONTEXT=" + nameFromEnv
	}
	env.WarnOnce(unused + " is not used: " + env.whyNoContext(flag, variable, urls, usesKube))
}

// whyNoContext explains where the command goes instead of the selected context, and how to resolve the conflict.
func (env *Env) whyNoContext(flag, variable string, urls []string, usesKube bool) string {
	if usesKube {
		return "this command reaches a RaftCluster through kubectl; unset the variable"
	}
	target := "its default address"
	if len(urls) > 0 {
		target = withoutUser(urls[0])
	}
	switch {
	case env.Changed(flag):
		return fmt.Sprintf("--%s sends this command to %s; drop one of the two", flag, target)
	case flag == "endpoint" && env.Getenv(variable) != "":
		return fmt.Sprintf("%s sends this command to %s; unset it, or pass --endpoint", variable, target)
	}
	return fmt.Sprintf("this command takes no context, and goes to %s; name its cluster with --%s", target, flag)
}

// shareNode reports whether two lists of URLs name a common node. A node's operations port
// differs from its client port, so anyPort compares only hosts.
func shareNode(some, others []string, anyPort bool) bool {
	node := func(address string) string {
		parsed, err := url.Parse(address)
		switch {
		case err != nil:
			return address
		case anyPort:
			return strings.ToLower(parsed.Hostname())
		}
		return strings.ToLower(parsed.Host) + strings.TrimSuffix(parsed.Path, "/")
	}
	for _, address := range some {
		if slices.ContainsFunc(others, func(other string) bool { return node(other) == node(address) }) {
			return true
		}
	}
	return false
}
