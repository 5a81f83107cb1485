package gate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/layered"
	"github.com/conclave-dev/conclave/internal/document/schemalint"
	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/pkg/config"
)

// The member that proposes a change refuses it if it makes worse what readers get. Package layered has the rules.
// Apply knows nothing of them, so they need no feature level, and an old log replays as it did.

const (
	// maxHarmsInDetail is how many harms the text of a refusal names.
	maxHarmsInDetail = 3
	// maxHarms limits the harms that one request collects.
	maxHarms = 1000
	// maxMergedBytes limits the sources that one request merges. Each merge counts mergeOverheadBytes more.
	maxMergedBytes     = 4 << 20
	mergeOverheadBytes = 512
)

// FindingHarm is the kind of a finding for which the gate refuses a write.
const FindingHarm config.FindingKind = "harm"

// HarmError is the refusal of a harmful change.
type HarmError struct {
	Harms []layered.Harm
	// Digest identifies the harms. A request that has it in Force overrides them.
	Digest string
}

func (e *HarmError) Error() string {
	var texts []string
	for _, harm := range e.Harms[:min(len(e.Harms), maxHarmsInDetail)] {
		texts = append(texts, harm.String())
	}
	if more := len(e.Harms) - len(texts); more > 0 {
		texts = append(texts, fmt.Sprintf("%d more harms follow", more))
	}
	return strings.Join(texts, ". Also, ")
}

// Unwrap gives the error its kind.
func (e *HarmError) Unwrap() error { return &problem.Error{Kind: problem.Harmful} }

var errNotChecked = problem.NotApplied(
	fmt.Errorf("%w: the member had no time or memory to check the change", config.ErrOverloaded))

// harmCheck is the check of one change.
type harmCheck struct {
	layered.HarmFinder
	schemas document.SchemasOf
	// exceedsSteps is set if the validation of a merged file didn't finish.
	exceedsSteps bool
	// isMerged has the sources of each merge that was checked, because several channels may share them.
	isMerged    map[string]bool
	mergedBytes int
	// isIncomplete is set once a limit has skipped a merge.
	isIncomplete bool
	// wasBusy is set if the member lacked a slot, time or memory, so that a later attempt could check more.
	wasBusy bool
}

func (c *Call) newHarmCheck(view *config.View, namespace string) *harmCheck {
	return &harmCheck{
		HarmFinder: layered.HarmFinder{
			Workspace:   c.gate.store.Workspace(),
			IsSensitive: func(key string) bool { return c.IsSensitive(namespace, key) },
			IsTemplate:  c.request.Templates.Match,
		},
		schemas:  c.gate.store.SchemasOf(view, namespace),
		isMerged: map[string]bool{},
	}
}

func (h *harmCheck) hasSchema(key string) bool { return h.schemas != nil && len(h.schemas(key)) > 0 }

// checkMerge applies the rules for a merged file. It returns false if a limit ends the check.
func (h *harmCheck) checkMerge(ctx context.Context, m layered.Merge) bool {
	if len(m.After) < 2 || !m.IsChanged() {
		return true
	}
	id := fmt.Sprint(m.IsGuess, len(m.Before))
	for _, source := range slices.Concat(m.Before, m.After) {
		id += "\n" + source.Key
	}
	if h.isMerged[id] {
		return true
	}
	h.isIncomplete = ctx.Err() != nil || h.Err != nil || h.mergedBytes > maxMergedBytes || len(h.Harms) >= maxHarms
	if h.isIncomplete {
		return false
	}
	h.isMerged[id] = true
	h.mergedBytes += mergeOverheadBytes
	for _, source := range m.After {
		h.mergedBytes += len(source.Value)
	}
	base := m.After[0].Key
	validate := func(value []byte) (violations []document.Violation) {
		for _, schema := range h.schemas(base) {
			err := h.Workspace.Validate(schema, value, document.JSON.MediaType())
			if found, isViolation := errors.AsType[*document.SchemaError](err); isViolation {
				violations = append(violations, found.Violations...)
				h.exceedsSteps = h.exceedsSteps || found.Violations[0].Message == document.TooManySteps
			} else if err != nil {
				h.Err = err
			}
		}
		return violations
	}
	advice := len(h.Advice)
	if merged := h.CheckMerge(m, h.hasSchema(base)); merged != nil {
		h.CheckSchemas(m, merged, validate(merged), validate)
	}
	h.Advice = h.Advice[:advice] // A render warns of the old faults of a merge.
	return true
}

// conclude returns the refusal of a checked change, or nil. If the request overrides the refusal, it sets isForced, and
// warns of the harms.
func (c *Call) conclude(h *harmCheck) error {
	if len(h.Harms) > 0 && !c.overrides(h) {
		return problem.NotApplied(&HarmError{Harms: h.Harms, Digest: h.Digest()})
	}
	c.isForced = len(h.Harms) > 0
	if h.wasBusy {
		c.warn("the member was too busy to check the forced change; use conclave check")
	} else if h.isIncomplete || h.exceedsSteps || h.Err != nil {
		c.warn("the change is too large for the member to check all its merged files now; use conclave check")
	}
	if c.request.Changes { // A dry run has its own findings.
		for _, harm := range h.Harms[:min(len(h.Harms), maxHarmsInDetail)] {
			c.warn("overridden: " + harm.String())
		}
		for _, advice := range h.Advice[:min(len(h.Advice), maxHarmsInDetail)] {
			c.warn(advice.String())
		}
	}
	return nil
}

// overrides reports whether the request forces the harms of a check.
func (c *Call) overrides(h *harmCheck) bool {
	return c.forcesAll() || (c.request.Force != "" && c.request.Force == h.Digest())
}

func (c *Call) forcesAll() bool { return c.request.Force == "true" }

// warn adds a Conclave-Warning, unless the response has it.
func (c *Call) warn(warning string) {
	line := problem.ASCIILine(fmt.Sprintf("%.600s", warning))
	if header := c.request.ReplyHeader; header != nil && !slices.Contains(header["Conclave-Warning"], line) {
		header.Add("Conclave-Warning", line)
	}
}

// markIfForced returns a reason of at most limit bytes, which says so if the change is forced.
func (c *Call) markIfForced(reason string, limit int) string {
	if !c.isForced || strings.HasPrefix(reason, remedy.ForcedMark) {
		return reason
	}
	reason = strings.TrimSpace(remedy.ForcedMark + " " + reason)
	return strings.ToValidUTF8(reason[:min(len(reason), limit)], "")
}

// checkKeywords sets the refusal of a schema with a newly misspelled keyword.
func (c *Call) checkKeywords(ctx context.Context, change config.AttachSchema) error {
	if len(schemalint.NearMisses(change.Document, nil)) == 0 {
		return nil
	}
	if err := c.gate.store.Refresh(ctx); err != nil {
		return problem.NotApplied(err)
	}
	view := c.gate.store.Current()
	var stored []byte
	if schema := view.Schema(change.Namespace, change.Prefix); schema != nil {
		stored = schema.Document
	}
	h := c.newHarmCheck(view, change.Namespace)
	for _, mistake := range schemalint.NearMisses(change.Document, stored) {
		h.Add(layered.Harm{Rule: remedy.RuleKeyword, Text: mistake}, true)
	}
	c.refusal = c.conclude(h)
	return nil
}
