package protect

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
)

// The policy is the part of the generated ConfigChannel's spec that says how rollouts proceed, such as their
// steps and the duration of each step (bake). It starts as defaultPolicy, or as the policy in an existing
// folder. The flags --policy and --bake then replace single fields.

// MaxPolicyBytes limits a policy file.
const MaxPolicyBytes = 1 << 20

const maxBake = 168 * time.Hour

// defaultTimeout is the default of a ConfigChannel's spec.timeout.
const defaultTimeout = 5 * time.Minute

// defaultPolicy is the end of the generated ConfigChannel's spec. Don't change it: the hashes in existing
// folders cover this text (see sealOf).
const defaultPolicy = `  steps: ["1", "100%"]
  bake: 5m
  retention: {whenDeleted: Delete}`

// policyFields are the fields of a ConfigChannel's spec that the user may set.
var policyFields = []string{
	"steps", "bake", "timeout", "silence", "tolerancePercent", "checks", "reporters", "whileRunning", "retries",
	"retention", "reconcilePolicy",
}

// Policy holds fields of the ConfigChannel's spec. The zero value sets no field.
type Policy struct {
	// pairs alternates between keys and values. The last value of a key wins.
	pairs []*yaml.Node
}

// ParsePolicy parses a YAML mapping of policy fields. The API server validates their values.
func ParsePolicy(name string, data []byte) (policy Policy, _ error) {
	documents, err := parseDocuments(name, data)
	if err != nil {
		return Policy{}, err
	}
	for _, d := range documents {
		if d.root == nil {
			continue
		}
		if d.root.Kind != yaml.MappingNode {
			return Policy{}, fmt.Errorf("%s, line %d: a policy is a YAML mapping, such as bake: 10m", name, d.root.Line)
		}
		if len(d.repeatedKeys) > 0 {
			key := d.repeatedKeys[0]
			return Policy{}, fmt.Errorf("%s, line %d: %q appears twice; remove one", name, key.Line, key.Value)
		}
		policy.pairs = append(policy.pairs, d.root.Content...)
	}
	for pair := range slices.Chunk(policy.pairs, 2) {
		if key := pair[0]; !slices.Contains(policyFields, key.Value) {
			return Policy{}, fmt.Errorf("%s, line %d: a policy can't set %q; use these fields of a ConfigChannel's spec: %s",
				name, key.Line, key.Value, strings.Join(policyFields, ", "))
		}
	}
	return policy, nil
}

// SetBake sets the field bake to a duration such as 10m.
func (p *Policy) SetBake(bake string) error {
	duration, err := time.ParseDuration(bake)
	if err != nil || duration < 0 || duration > maxBake {
		return fmt.Errorf("--bake is %q; pass a duration from 0s to 168h, such as 10m", bake)
	}
	var key, value yaml.Node
	key.SetString("bake")
	value.SetString(bake)
	p.pairs = append(p.pairs, &key, &value)
	return nil
}

// applyTo sets the policy's fields in the indented text of another policy, and returns the new text.
func (p Policy) applyTo(base string) (string, error) {
	if len(p.pairs) == 0 {
		return base, nil
	}
	var parsed yaml.Node
	if err := yaml.Unmarshal([]byte(base+"\n"), &parsed); err != nil {
		return "", err
	}
	spec := &yaml.Node{Kind: yaml.MappingNode}
	if len(parsed.Content) > 0 {
		spec = parsed.Content[0]
	}
	for pair := range slices.Chunk(p.pairs, 2) {
		if i := keyIndex(spec, pair[0].Value); i >= 0 {
			spec.Content[i+1] = pair[1]
		} else {
			spec.Content = append(spec.Content, pair...)
		}
	}
	return formatPolicy(spec)
}

// formatPolicy returns a mapping's fields, indented for a spec and without a final newline.
func formatPolicy(spec *yaml.Node) (string, error) {
	if len(spec.Content) == 0 {
		return "", nil
	}
	text, err := encodeYAML(&yaml.Node{Kind: yaml.MappingNode, Content: spec.Content})
	lines := strings.TrimSuffix(string(text), "\n")
	return "  " + strings.ReplaceAll(lines, "\n", "\n  "), err
}

// findPolicy returns the policy of the ConfigChannel in a resources file, or the default if it has no channel.
func findPolicy(f file) (string, error) {
	documents, err := parseDocuments(f.path, []byte(f.onDisk))
	if err != nil {
		return "", err
	}
	if match := policyBlock.FindStringSubmatch(f.onDisk); match != nil && !f.isEdited() {
		return match[2], nil // The layout is as generated, so the text can stay, with its comments.
	}
	for _, d := range documents {
		if d.root == nil || field(d.root, "kind").Value != "ConfigChannel" {
			continue
		}
		spec := field(d.root, "spec")
		policy := new(yaml.Node)
		for _, name := range policyFields {
			if i := keyIndex(spec, name); i >= 0 {
				policy.Content = append(policy.Content, spec.Content[i:i+2]...)
			}
		}
		return formatPolicy(policy)
	}
	return defaultPolicy, nil
}

// TimeoutAdvice says how long Helm must wait for a change. Its default timeout is shorter than a default rollout, so
// --rollback-on-failure would undo good changes. The result is "" for a malformed policy, which the API server reports.
func (p *Plan) TimeoutAdvice() string {
	policy := struct {
		Steps         []string
		Bake, Timeout time.Duration
	}{Timeout: defaultTimeout}
	text, err := p.Settings.Policy.applyTo(defaultPolicy)
	if err == nil {
		err = yaml.Unmarshal([]byte(text), &policy)
	}
	if err != nil {
		return ""
	}
	bakes := len(policy.Steps)
	if len(p.Patches) > 1 {
		bakes++ // The first step runs for one workload, and then for the others.
	}
	// Before each bake, pods may take the policy's timeout to get ready.
	longest := time.Duration(bakes) * (policy.Bake + policy.Timeout)
	return fmt.Sprintf("If Helm waits for a change, pass it --timeout %.0fm or more.", math.Ceil(longest.Minutes()))
}
