package explain

import (
	"regexp"
	"strings"
)

// This file follows makeEnvironmentVariables in the kubelet's pkg/kubelet/kubelet_pods.go.

// variableAssignments returns the assignments of a container's variables: all of envFrom, and then all of env.
func (c *container) variableAssignments() (assignments []assignment) {
	for _, from := range c.EnvFrom {
		if object, r := objectOf(from.ConfigMapRef, from.SecretRef); object != "" {
			assignments = append(assignments, assignment{prefix: from.Prefix, object: object, optional: r.Optional})
		}
	}
	for _, variable := range c.Env {
		object, r := objectOf(variable.ValueFrom.ConfigMapKeyRef, variable.ValueFrom.SecretKeyRef)
		a := assignment{name: variable.Name, object: object, entry: r.Key, optional: r.Optional}
		expand(variable.Value, func(name string) string {
			a.references = append(a.references, name)
			a.isCopy = variable.Value == "$("+name+")"
			return ""
		})
		if variable.ValueFrom.FileKeyRef.Optional {
			a.doubt = "only the container has the file of its fileKeyRef"
		}
		assignments = append(assignments, a)
	}
	return assignments
}

// variableReference matches $(NAME), and $$, which escapes a dollar sign.
var variableReference = regexp.MustCompile(`\$\$|\$\([^)]*\)`)

// expand replaces the references in a text with the results of lookUp, as the kubelet does.
func expand(text string, lookUp func(name string) string) string {
	return variableReference.ReplaceAllStringFunc(text, func(match string) string {
		if match == "$$" {
			return "$"
		}
		return lookUp(strings.TrimSuffix(strings.TrimPrefix(match, "$("), ")"))
	})
}

// expandedBytesMax limits a variable that fixedVariables expands. No path is longer.
const expandedBytesMax = 4096

// fixedVariables returns a container's variables that follow from fields of the pod that never change.
func (p *pod) fixedVariables(c *container) map[string]string {
	fixedFields := map[string]string{
		"metadata.name": p.Metadata.Name, "metadata.namespace": p.Metadata.Namespace, "metadata.uid": p.Metadata.UID,
		"spec.nodeName": p.Spec.NodeName,
	}
	values := map[string]string{}
	for _, variable := range c.Env {
		value, missing := expandFrom(variable.Value, values)
		if variable.Value == "" {
			value = fixedFields[variable.ValueFrom.FieldRef.FieldPath]
		}
		delete(values, variable.Name)
		if value != "" && missing == "" && len(value) <= expandedBytesMax {
			values[variable.Name] = value
		}
	}
	return values
}

// expandFrom expands a text with some variables. missing names a variable that the text needs, and values lacks.
func expandFrom(text string, values map[string]string) (expanded, missing string) {
	expanded = expand(text, func(name string) string {
		if values[name] == "" {
			missing = "$(" + name + ")"
		}
		return values[name]
	})
	return expanded, missing
}
