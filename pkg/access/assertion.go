package access

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
)

// AssertionHeader carries an Assertion. Nodes accept it only with the operator's token.
const AssertionHeader = "Conclave-Assert"

// The kinds of Kubernetes resources that the operator acts for.
const (
	ConfigSets     = "configsets"
	ConfigExports  = "configexports"
	ConfigChannels = "configchannels"
)

// Assertion names the Kubernetes resource for which the operator sends a request.
type Assertion struct {
	// Kind is ConfigSets, ConfigExports or ConfigChannels.
	Kind      string
	Namespace string
	// Name is empty for a watch that several resources share.
	Name string
	// Local is set if the resource is in the same Kubernetes namespace as the RaftCluster.
	Local bool
}

// validAssertion matches KIND:NAMESPACE, then optionally /NAME and "; local". Group 3 is inside labelPattern.
var validAssertion = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(configsets|configexports|configchannels):(` +
		labelPattern + `)(?:/([a-z0-9][-a-z0-9.]{0,252}))?(; local)?$`)
})

// ParseAssertion is the inverse of Assertion.String.
func ParseAssertion(text string) (Assertion, error) {
	match := validAssertion().FindStringSubmatch(text)
	if match == nil {
		return Assertion{}, fmt.Errorf("%s is %.80q; use configsets:NAMESPACE/NAME, configexports:NAMESPACE/NAME or configchannels:NAMESPACE/NAME",
			AssertionHeader, text)
	}
	return Assertion{Kind: match[1], Namespace: match[2], Name: match[4], Local: match[5] != ""}, nil
}

// String returns the header's value, such as "configsets:pay/db; local".
func (a Assertion) String() string {
	text := strings.TrimSuffix(a.Kind+":"+a.Namespace+"/"+a.Name, "/")
	if a.Local {
		text += "; local"
	}
	return text
}

// Caller returns the asserted identity. A resource outside the RaftCluster's Kubernetes namespace is Confined:
// the rules are enforced for it in every mode.
func (a Assertion) Caller() Caller {
	caller := Caller{Name: a.Kind + ":" + a.Namespace, Confined: !a.Local, Local: a.Local}
	if a.Name != "" {
		caller.Resource = strings.TrimSuffix(a.Kind, "s") + ":" + a.Namespace + "/" + a.Name
	}
	return caller
}

// builtInRights returns the permissions that a Kubernetes resource has without any rule. It has them only in the
// store namespace that is named like its Kubernetes namespace.
func builtInRights(caller *Caller, namespace string) []Right {
	switch kind, ownNamespace, _ := strings.Cut(caller.Name, ":"); {
	case ownNamespace != namespace || ownNamespace == "":
		return nil
	case kind == ConfigSets && caller.Local:
		return []Right{Read, Write, Schemas}
	case kind == ConfigSets || kind == ConfigChannels:
		return []Right{Read, Write}
	case kind == ConfigExports:
		return []Right{Read}
	}
	return nil
}
