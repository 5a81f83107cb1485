package document

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	resyntax "regexp/syntax"
	"slices"
	"strings"
	"sync"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/santhosh-tekuri/jsonschema/v6/kind"
	"golang.org/x/sync/semaphore"

	"github.com/conclave-dev/conclave/internal/contract/input"
	"github.com/conclave-dev/conclave/internal/document/internal/docmodel"
	"github.com/conclave-dev/conclave/internal/document/internal/plain"
	"github.com/conclave-dev/conclave/internal/document/textfile"
)

// These constants limit the size of a schema. maxSchemaSteps separately limits the work of a validation.
const (
	// MaxSchemaBytes is the size of the largest schema.
	MaxSchemaBytes = input.MaxSchemaBytes // 256 << 10
	// MaxSchemaNodes limits a schema's objects, arrays and scalars. MaxSubschemas limits its
	// schemas with keywords, including the root.
	MaxSchemaNodes = 10_000
	MaxSubschemas  = 2_000
	// MaxPatternBytes is the length of the longest regular expression.
	MaxPatternBytes = 1024
	// maxPatternInstructions bounds what all patterns of a schema compile to.
	maxPatternInstructions = 50_000
)

// These constants limit the work of validating one value. Without them, subschemas that refer to each other
// could take time exponential in their size. A step takes about half a microsecond. Collecting violations takes
// up to a kilobyte for each invalid part of the value, so it has a lower limit.
const (
	maxSchemaSteps    = 2_000_000
	maxViolationSteps = 500_000
	// violationStepsPerNode is the number of steps that each node of a value may take beyond one evaluation of every
	// subschema.
	violationStepsPerNode = 500
	// matchedBytesPerStep is how much text one instruction of a pattern matches in a step.
	matchedBytesPerStep = 100
	// violationStepBytes is the memory that one step takes while violations are collected.
	violationStepBytes = 300
)

// schemaURL identifies the schema to the library, and negatedURL identifies {"not": schema}. Nothing can be
// loaded from either.
const (
	schemaURL  = "conclave:///schema"
	negatedURL = "conclave:///opposite"
)

// Schema is a compiled JSON Schema (draft 4, 6, 7, 2019-09 or 2020-12). It is safe for
// concurrent use, and runs one validation at a time.
//
// Regular expressions use Go's syntax (RE2). They take linear time, and have no lookaround
// or backreferences. The keywords format and content* are annotations in every draft.
type Schema struct {
	root *jsonschema.Schema
	// negated is {"not": root}. It decides cheaply whether a value is valid, because the library collects no
	// violations within "not".
	negated *jsonschema.Schema

	// instructions is the size of its compiled patterns.
	instructions int
	// fixedSteps is the sum of the fixed costs of its subschemas.
	fixedSteps int

	// mu serializes validations, because they share steps.
	mu    sync.Mutex
	steps *stepBudget
}

// CompileSchema compiles a schema from JSON. References must stay within the schema. An
// InvalidError gives the problem and its location as a JSON pointer.
func CompileSchema(document []byte) (*Schema, error) {
	if len(document) > MaxSchemaBytes {
		return nil, invalid("schema", "it has %d bytes; the limit is %d", len(document), MaxSchemaBytes)
	}
	decoded, err := plain.DecodeJSON(document)
	if err != nil {
		return nil, invalid("schema", "%v", err)
	}
	if n := countNodes(decoded); n > MaxSchemaNodes {
		return nil, invalid("schema", "it has %d objects, arrays and scalars; the limit is %d", n, MaxSchemaNodes)
	}
	if object, ok := decoded.(map[string]any); ok {
		if err := checkDialect(object, ""); err != nil {
			return nil, err
		}
	}
	s, err := compile(decoded)
	if err != nil {
		return nil, invalidSchemaError(err)
	}
	return s, nil
}

// Instructions returns the size of the schema's compiled regular expressions.
func (s *Schema) Instructions() int { return s.instructions }

// maxValidatedBytes limits the total size of the values that are being validated concurrently. A decoded
// document can take more than a hundred times the memory of its text.
const maxValidatedBytes = MaxValueBytes

// validationSemaphore enforces maxValidatedBytes. It is global, because all stores share the process's memory.
var validationSemaphore = semaphore.NewWeighted(maxValidatedBytes)

// Validate returns nil if value satisfies the schema, and otherwise a *SchemaError. A
// value fails if its media type or content isn't JSON or YAML, or if checking it takes too
// many steps.
func (s *Schema) Validate(value []byte, mediaType string) error {
	return new(Workspace).Validate(s, value, mediaType)
}

// Validate is like Schema.Validate, but reserves its memory in the workspace. It may also return the error of
// Reserve.
func (w *Workspace) Validate(s *Schema, value []byte, mediaType string) error {
	weight := min(int64(len(value)), maxValidatedBytes)
	_ = validationSemaphore.Acquire(context.Background(), weight) // Acquire can't fail, because the context never ends.
	defer validationSemaphore.Release(weight)
	value, err := plain.ToUTF8(w, value, mediaType)
	if err != nil {
		return err
	}
	var document any
	if err := w.Run(memoryToDecode(value, textfile.SyntaxOf(mediaType)), func() (err error) {
		if document, err = plain.DecodeOne(value, mediaType); err != nil {
			return &SchemaError{Violations: []Violation{{Message: err.Error()}}}
		}
		return nil
	}); err != nil {
		return err
	}
	return w.validateDecoded(s, document, new(int))
}

// TooManySteps is the message of the only violation of a value whose validation didn't finish. The value may be valid.
const TooManySteps = "takes too many steps to validate; simplify the schema or split the value"

// validateDecoded validates a decoded document, and adds the steps that it takes to *spent. A cheap first pass
// decides whether the document is valid. Only an invalid document gets a second pass, which collects the
// violations.
func (w *Workspace) validateDecoded(s *Schema, document any, spent *int) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	var satisfies bool
	// The document satisfies the schema exactly if it fails the negation.
	finished := s.steps.runWithin(maxSchemaSteps, func() { satisfies = s.negated.Validate(document) != nil })
	firstPass := maxSchemaSteps - s.steps.left
	*spent += firstPass
	if !finished {
		return &SchemaError{Violations: []Violation{{Message: TooManySteps}}}
	}
	if satisfies {
		return nil
	}
	found := []Violation{{Message: "doesn't satisfy the schema; locating the violation takes too many steps"}}
	// Each step of this pass needs memory, which Run reserves in advance. Most values take few steps, so start
	// with a low limit, and retry with higher ones. If steps or memory run out, the general message above
	// remains.
	highest := s.stepsToLocate(document, firstPass)
	for _, limit := range []int{maxViolationSteps / 256, maxViolationSteps / 16, highest} {
		finished := false
		if err := w.Run(int64(limit)*violationStepBytes, func() error {
			finished = s.steps.runWithin(limit, func() { found = violations(s.root.Validate(document)) })
			*spent += limit - s.steps.left
			return nil
		}); err != nil || finished {
			break
		}
	}
	return &SchemaError{Violations: found}
}

// stepBudget counts the steps that the running validation has left.
type stepBudget struct {
	left int
}

// tooManySteps is the panic value of stepBudget.take. The library has no other way to abort a validation.
type tooManySteps struct{}

// runWithin calls validate, and reports whether it finished within limit steps.
func (s *stepBudget) runWithin(limit int, validate func()) (finished bool) {
	defer func() {
		if reason := recover(); reason != nil {
			if _, ours := reason.(tooManySteps); !ours {
				panic(reason)
			}
		}
	}()
	s.left = limit
	validate()
	return true
}

func (s *stepBudget) take(n int) {
	s.left -= n
	if s.left < 0 {
		panic(tooManySteps{})
	}
}

// schemaCompiler compiles one schema, and instruments its subschemas and patterns to count their steps.
type schemaCompiler struct {
	steps *stepBudget
	// rootCompiled is set once the user's schema is compiled, and only its negation remains.
	rootCompiled bool
	schemas      int
	patterns     map[string]*pattern
	instructions int
	fixedSteps   int
}

// compile compiles a decoded schema and its negation. It returns the library's error, or an InvalidError.
//
// A schema can't refer to a file or a URL: noLoader refuses every such reference, so that validation depends only on
// the stored schema. A schema of an older draft is compiled as that draft. Translating it to draft 2020-12 would make
// the pointers in errors refer to a schema that the user never wrote.
func compile(document any) (*Schema, error) {
	c := schemaCompiler{steps: new(stepBudget), patterns: map[string]*pattern{}}
	library := jsonschema.NewCompiler()
	library.DefaultDraft(jsonschema.Draft2020)
	library.UseLoader(noLoader{})
	library.UseRegexpEngine(c.pattern)
	// This vocabulary has no keywords. It only makes the library call instrument for each subschema that it has
	// compiled.
	library.RegisterVocabulary(&jsonschema.Vocabulary{URL: "conclave:///steps", Compile: c.instrument})
	library.AssertVocabs()
	negated := map[string]any{"not": map[string]any{"$ref": schemaURL}}
	if err := errors.Join(library.AddResource(schemaURL, document), library.AddResource(negatedURL, negated)); err != nil {
		return nil, err
	}
	s := &Schema{steps: c.steps}
	var err error
	if s.root, err = library.Compile(schemaURL); err != nil {
		return nil, err
	}
	c.rootCompiled = true
	s.instructions, s.fixedSteps = c.instructions, c.fixedSteps
	if s.negated, err = library.Compile(negatedURL); err != nil {
		return nil, err
	}
	return s, nil
}

// noLoader refuses every reference beyond the document.
type noLoader struct{}

func (noLoader) Load(string) (any, error) { return nil, errors.New("nothing is loaded") }

// instrument checks the subschema that was just compiled, and makes it count its steps.
//
// The steps must be charged before the work is done, but the library has no hook for that. It does call a
// subschema's format validator early, and formats aren't validated here, so instrument installs the counter as
// that validator. The library evaluates enum and const even earlier. So instrument moves those two keywords into
// the returned extension, which runs after the counter.
func (c *schemaCompiler) instrument(
	ctx *jsonschema.CompilerContext, keywords map[string]any,
) (jsonschema.SchemaExt, error) {
	if c.rootCompiled {
		return nil, nil // The negation needs no instrumenting.
	}
	s := ctx.Enqueue(nil) // An empty path returns the subschema itself.
	c.schemas++
	if c.schemas > MaxSubschemas {
		return nil, invalid("schema", "it has more than %d subschemas", MaxSubschemas)
	}
	at, inside := strings.CutPrefix(s.Location, schemaURL+"#")
	if !inside {
		return nil, invalid("schema", "it refers to %q; copy external schemas into this one", docmodel.Clip(s.Location))
	}
	pointer := schemaPointer(at)
	if err := cmp.Or(checkDialect(keywords, pointer), checkKeywords(s, keywords, pointer)); err != nil {
		return nil, err
	}
	cost := costOf(s)
	c.fixedSteps += cost.fixed
	s.Format = &jsonschema.Format{Name: "steps", Validate: func(v any) error {
		c.steps.take(cost.stepsFor(v))
		return nil
	}}
	allowed := allowedValues{enum: s.Enum, constant: s.Const}
	s.Enum = nil
	s.Const = nil
	if allowed == (allowedValues{}) {
		return nil, nil
	}
	return allowed, nil
}

// allowedValues holds a schema's keywords enum and const. Either may be nil.
type allowedValues struct {
	enum     *jsonschema.Enum
	constant *any
}

// Validate compares v with the values allowed.
func (a allowedValues) Validate(ctx *jsonschema.ValidatorContext, v any) {
	equal := func(other any) bool {
		same, err := ctx.Equals(v, other)
		return same && err == nil
	}
	if a.enum != nil && !slices.ContainsFunc(a.enum.Values, equal) {
		ctx.AddError(&kind.Enum{Want: a.enum.Values})
	}
	if a.constant != nil && !equal(*a.constant) {
		ctx.AddError(&kind.Const{})
	}
}

// pattern compiles a regular expression that counts its steps.
func (c *schemaCompiler) pattern(expression string) (jsonschema.Regexp, error) {
	if cached := c.patterns[expression]; cached != nil {
		return cached, nil
	}
	if len(expression) > MaxPatternBytes {
		return nil, fmt.Errorf("it has %d bytes; the limit is %d", len(expression), MaxPatternBytes)
	}
	parsed, err := resyntax.Parse(expression, resyntax.Perl)
	if err != nil {
		return nil, patternError(err)
	}
	program, err := resyntax.Compile(parsed.Simplify())
	if err != nil {
		return nil, patternError(err)
	}
	c.instructions += len(program.Inst)
	if c.instructions > maxPatternInstructions {
		return nil, errors.New("the schema's patterns are too large in total; reduce repetitions such as {1,1000}")
	}
	compiled, err := regexp.Compile(expression)
	if err != nil {
		return nil, patternError(err)
	}
	c.patterns[expression] = &pattern{Regexp: compiled, instructions: len(program.Inst), steps: c.steps}
	return c.patterns[expression], nil
}

// patternError shortens a syntax error of a regular expression to its cause.
func patternError(err error) error {
	var syntaxErr *resyntax.Error
	if errors.As(err, &syntaxErr) {
		return errors.New(syntaxErr.Code.String())
	}
	return err
}

// pattern is a regular expression whose matches count against a validation's steps.
type pattern struct {
	*regexp.Regexp
	instructions int
	steps        *stepBudget
}

// MatchString matches s, after charging for the worst case: the length of s times the size of the pattern.
func (p *pattern) MatchString(s string) bool {
	p.steps.take(1 + len(s)*p.instructions/matchedBytesPerStep)
	return p.Regexp.MatchString(s)
}

// invalidSchemaError turns the library's error about a schema into an InvalidError.
func invalidSchemaError(err error) error {
	var (
		ours        *InvalidError
		invalidPart *jsonschema.SchemaValidationError
		badPattern  *jsonschema.InvalidRegexError
		remote      *jsonschema.LoadURLError
	)
	switch {
	case errors.As(err, &ours):
		return ours
	case errors.As(err, &invalidPart):
		first := violations(invalidPart.Err)[0]
		return invalid("schema", "at %q: %s", first.InstancePointer, first.Message)
	case errors.As(err, &badPattern):
		return invalid("schema", "at %q: invalid RE2 regular expression: %v", schemaPointer(badPattern.URL), badPattern.Err)
	case errors.As(err, &remote):
		return invalid("schema", "it refers to %q; copy external schemas into this one", docmodel.Clip(remote.URL))
	}
	return invalid("schema", "%s", docmodel.Clip(strings.ReplaceAll(err.Error(), schemaURL, "")))
}

// defaultDialect applies to a schema without $schema.
const defaultDialect = "https://json-schema.org/draft/2020-12/schema"

// dialects matches the values of $schema that the library knows.
var dialects = regexp.MustCompile(`^https?://json-schema\.org/(draft-0[467]/|draft/(2019-09|2020-12)/)?schema#?$`)

// checkDialect refuses an unknown $schema in the subschema at the pointer.
func checkDialect(keywords map[string]any, pointer string) error {
	dialect, has := keywords["$schema"]
	if name, _ := dialect.(string); has && !dialects.MatchString(name) {
		return invalid("schema", "at %q: $schema may only be draft 4, 6, 7, 2019-09 or 2020-12, such as %q",
			pointer+"/$schema", defaultDialect)
	}
	return nil
}

// metaschema2019 is embedded in the library.
var metaschema2019 = sync.OnceValue(func() *jsonschema.Schema {
	return jsonschema.NewCompiler().MustCompile(jsonschema.Draft2019.String())
})

// checkKeywords makes up for checks that the library skips once a vocabulary is registered, as compile does. The
// library then validates neither the subschemas of draft 2019-09 nor "definitions" in draft 2020-12. It would
// accept "multipleOf": 0 there, and later divide by zero.
func checkKeywords(s *jsonschema.Schema, keywords map[string]any, pointer string) error {
	if s.MultipleOf != nil && s.MultipleOf.Sign() == 0 {
		return invalid("schema", "at %q: must be more than 0", pointer+"/multipleOf")
	}
	if s.DraftVersion == 2019 && keywords["$schema"] != nil {
		if err := metaschema2019().Validate(keywords); err != nil {
			first := violations(err)[0]
			return invalid("schema", "at %q: %s", pointer+first.InstancePointer, first.Message)
		}
	}
	return nil
}
