package document

import "github.com/santhosh-tekuri/jsonschema/v6"

// This file estimates the steps that a validation takes.

// stepsToLocate returns the limit of the pass that collects violations. It lets every subschema and pattern see each
// part of the document, because the first pass may have stopped at once. A recursive schema can take exponentially
// more, and a few hundred bytes would then use all of maxViolationSteps.
func (s *Schema) stepsToLocate(document any, firstPass int) int {
	parts := int64(countNodes(document) + countTextBytes(document)/matchedBytesPerStep)
	perPart := int64(violationStepsPerNode + s.fixedSteps + s.instructions)
	return int(min(maxViolationSteps, maxViolationSteps/16+2*int64(firstPass)+parts*perPart))
}

// equalSteps is the cost of comparing two scalars. Numbers are compared as exact fractions.
const equalSteps = 4

// stepCost is the cost of evaluating a schema, without the cost of its subschemas.
type stepCost struct {
	// fixed applies to any value, and perChild to each member or item. unique is set for uniqueItems.
	fixed    int
	perChild int
	unique   bool
}

// costOf returns a schema's cost. It includes a step for each subschema that may be evaluated, because a
// subschema that fails at once never counts its own steps.
func costOf(s *jsonschema.Schema) stepCost {
	cost := stepCost{fixed: 4, perChild: 1, unique: s.UniqueItems}
	cost.fixed += len(s.AllOf) + len(s.AnyOf) + len(s.OneOf) + len(s.DependentSchemas) + len(s.Required)
	for _, names := range s.DependentRequired {
		cost.fixed += len(names)
	}
	for _, dependency := range s.Dependencies {
		names, _ := dependency.([]string) // A dependency is a list of names or a schema.
		cost.fixed += 1 + len(names)
	}
	if s.Enum != nil {
		cost.fixed += equalSteps * countNodes(s.Enum.Values)
	}
	if s.Const != nil {
		cost.fixed += equalSteps * countNodes(*s.Const)
	}
	if s.PropertyNames != nil {
		cost.perChild++
	}
	return cost
}

// stepsFor returns the cost of evaluating the schema against v.
func (c stepCost) stepsFor(v any) int {
	switch v := v.(type) {
	case map[string]any:
		return c.fixed + c.perChild*len(v)
	case []any:
		n := c.fixed + c.perChild*len(v)
		if c.unique {
			// The library compares up to 20 items pairwise, which is fewer than 10 comparisons per item. It
			// hashes longer arrays.
			n += equalSteps * countNodes(v) * min(len(v), 10)
		}
		return n
	}
	return c.fixed
}

// countNodes returns the number of arrays, objects and scalars in v.
func countNodes(v any) int {
	n := 1
	switch v := v.(type) {
	case map[string]any:
		for _, member := range v {
			n += countNodes(member)
		}
	case []any:
		for _, item := range v {
			n += countNodes(item)
		}
	}
	return n
}

// countTextBytes returns the length of all strings and names in v.
func countTextBytes(v any) (n int) {
	switch v := v.(type) {
	case string:
		return len(v)
	case map[string]any:
		for name, member := range v {
			n += len(name) + countTextBytes(member)
		}
	case []any:
		for _, item := range v {
			n += countTextBytes(item)
		}
	}
	return n
}
