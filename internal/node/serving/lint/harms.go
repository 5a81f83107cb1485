package lint

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/layered"
	"github.com/conclave-dev/conclave/internal/document/schemalint"
	"github.com/conclave-dev/conclave/pkg/config"
)

// MaxHarmsInText is how many harms a message names, and how many get a warning.
const MaxHarmsInText = 3

// Report is the result of a search for harms.
type Report struct {
	// Harms are the reasons to refuse the change, and Advice has the faults that are none.
	Harms, Advice []layered.Harm
	// Digest identifies the harms. It is empty without any.
	Digest string
	// IsIncomplete is set if the member lacked a slot, time or memory. A later attempt can check more.
	IsIncomplete bool
	// CheckedMerges counts the merges that this search has found harmless, and that a later attempt will skip.
	CheckedMerges int
	// ExceedsLimits is set if a merged file is too large for any attempt to validate.
	ExceedsLimits bool
}

// Violations returns the harms of the rule schema.
func (r Report) Violations() []layered.Harm {
	return slices.DeleteFunc(slices.Clone(r.Harms), func(harm layered.Harm) bool { return !isViolation(harm) })
}

func isViolation(harm layered.Harm) bool { return harm.Rule == remedy.RuleSchema }

// harmSearch finds the harms of one change.
type harmSearch struct {
	layered.HarmFinder
	check   Check
	schemas document.SchemasOf
	// isMerged has the keys of each merge that was checked, because several channels may share it.
	isMerged map[string]bool
	// isIncomplete is set once the search has run out of slots or time.
	isIncomplete bool
	// exceedsLimit is set if the validation of a merged file didn't finish, or the pairs couldn't be listed.
	exceedsLimit  bool
	checkedMerges int
}

func (c Check) newHarmSearch() *harmSearch {
	h := &harmSearch{check: c, schemas: c.Linter.store.SchemasOf(c.View, c.Namespace), isMerged: map[string]bool{}}
	workspace := c.Linter.store.Workspace()
	if reserve := workspace.Reserve; reserve != nil {
		// Some rules take a failed merge for one without a value, so record the lack of memory where it arises.
		workspace.Reserve = func(bytes int64) (func(), error) {
			release, err := reserve(bytes)
			if err != nil {
				h.Err = err
			}
			return release, err
		}
	}
	h.HarmFinder = layered.HarmFinder{
		Workspace:   workspace,
		IsSensitive: c.isSensitive,
		IsTemplate:  c.Templates.Match,

		OmitsMergeAdvice: true, // A render warns of the old faults of a merge.
	}
	return h
}

func (h *harmSearch) report() Report {
	isBusy := errors.Is(h.Err, config.ErrOverloaded)
	r := Report{
		Harms: h.Harms, Advice: h.Advice,
		IsIncomplete:  h.isIncomplete || isBusy,
		CheckedMerges: h.checkedMerges,
		ExceedsLimits: h.exceedsLimit || (h.Err != nil && !isBusy),
	}
	if len(h.Harms) > 0 {
		r.Digest = h.Digest()
	}
	return r
}

// hasSchema reports whether a schema covers a key.
func (c Check) hasSchema(key string) bool {
	covers := func(schema *config.AttachedSchema) bool { return strings.HasPrefix(key, schema.Prefix) }
	return slices.ContainsFunc(c.View.Schemas(c.Namespace), covers)
}

// schemaKeys returns those of a merge's SchemaKeys that have a schema.
func (c Check) schemaKeys(m layered.Merge) []string {
	keys := m.SchemaKeys(func(key string) bool {
		return slices.ContainsFunc(c.View.Schemas(c.Namespace), func(schema *config.AttachedSchema) bool {
			return layered.IsOwnSchema(schema.Prefix, key)
		})
	})
	return slices.DeleteFunc(keys, func(key string) bool { return !c.hasSchema(key) })
}

// mayHaveHarm reports whether a rule applies to a merge.
func (c Check) mayHaveHarm(m layered.Merge) bool {
	return m.IsChanged() && ((len(m.After) > 1 && !m.IsPair) || len(c.schemaKeys(m)) > 0)
}

// checkMerge applies the rules for a merged file. It returns false if the search must end.
func (h *harmSearch) checkMerge(ctx context.Context, m layered.Merge) bool {
	if !h.check.mayHaveHarm(m) {
		return true
	}
	h.isIncomplete = h.isIncomplete || ctx.Err() != nil
	isFull := len(h.Harms) >= layered.MaxHarms
	if h.isIncomplete || errors.Is(h.Err, config.ErrOverloaded) || (isFull && slices.ContainsFunc(h.Harms, isViolation)) {
		return false
	}
	schemaKeys := h.check.schemaKeys(m)
	if isFull && len(schemaKeys) == 0 {
		return true // Only a violation could still change the outcome.
	}
	name := fmt.Sprint(m.IsGuess, m.IsPair, len(m.Before), schemaKeys)
	for _, source := range slices.Concat(m.Before, m.After) {
		name += "\n" + source.Key
	}
	if h.isMerged[name] {
		return true
	}
	h.isMerged[name] = true
	id := h.check.idOf(m, schemaKeys)
	// A quick answer would confirm the guess of a hidden value.
	isHidden := func(source document.Part) bool { return !h.check.mayRead(source.Key) }
	if h.check.Linter.harmless.has(id) && !slices.ContainsFunc(m.After, isHidden) {
		return true
	}
	// A merge that exceeds a limit must not keep the later ones from being remembered.
	earlierErr, earlierExceeds := h.Err, h.exceedsLimit
	h.Err, h.exceedsLimit = nil, false
	defer func() { h.Err, h.exceedsLimit = cmp.Or(h.Err, earlierErr), h.exceedsLimit || earlierExceeds }()
	if merged := h.CheckMerge(m, len(schemaKeys) > 0); merged != nil {
		for _, key := range schemaKeys {
			validate := func(value []byte) []document.Violation { return h.validate(key, value) }
			h.CheckSchemas(m, key, merged, validate(merged), validate)
		}
	}
	// After any harm, a merge may seem harmless only because its source is broken, or its harm is listed already.
	concerns := func(harm layered.Harm) bool {
		return slices.ContainsFunc(m.After, func(source document.Part) bool { return source.Key == harm.Key })
	}
	if !isFull && h.Err == nil && !h.exceedsLimit && !slices.ContainsFunc(h.Harms, concerns) {
		h.check.Linter.harmless.add(id)
		h.checkedMerges++
	}
	return true
}

// validate applies a key's schemas to a JSON value.
func (h *harmSearch) validate(key string, value []byte) (violations []document.Violation) {
	for _, schema := range h.schemas(key) {
		err := h.Workspace.Validate(schema, value, document.JSON.MediaType())
		if found, hasViolations := errors.AsType[*document.SchemaError](err); hasViolations {
			violations = append(violations, found.Violations...)
			h.exceedsLimit = h.exceedsLimit || found.Violations[0].Message == document.TooManySteps
		} else {
			h.Err = cmp.Or(h.Err, err)
		}
	}
	return violations
}

// Schema finds the newly misspelled keywords of a schema.
func (c Check) Schema(change config.AttachSchema) Report {
	var stored []byte
	if schema := c.View.Schema(c.Namespace, change.Prefix); schema != nil {
		stored = schema.Document
	}
	h := c.newHarmSearch()
	for _, mistake := range schemalint.NearMisses(change.Document, stored) {
		h.Add(layered.Harm{Rule: remedy.RuleKeyword, Text: mistake}, true)
	}
	return h.report()
}
