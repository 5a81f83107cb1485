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

	"github.com/conclave-dev/conclave/pkg/config/internal/model"
)

// Limits of a schema. The work of validating is bounded beside them, see
// maxSchemaSteps.
const (
	// MaxSchemaBytes is the size of the largest schema.
	MaxSchemaBytes = model.MaxSchemaBytes // 256 << 10
	// MaxSchemaNodes limits a schema's objects, arrays and scalars. MaxSubschemas limits its
	// schemas with keywords, including the root.
	MaxSchemaNodes = 10_000
	MaxSubschemas  = 2_000
	// MaxPatternBytes is the length of the longest regular expression.
	MaxPatternBytes = 1024
	// maxPatternInstructions bounds what all patterns of a schema compile to.
	maxPatternInstructions = 50_000
)

// Limits of the work of validating one value: schemas that refer to each other
// can otherwise demand time exponential in their size. A step takes about half
// a microsecond. Telling what is wrong takes up to a kilobyte for each part of
// the value that is, so it is given up earlier.
const (
	maxSchemaSteps    = 2_000_000
	maxViolationSteps = 500_000
	// violationStepBytes is the memory that one step takes while violations are collected.
	violationStepBytes = 300
)

// schemaURL names the schema to the library, and oppositeURL what satisfies all
// that the schema doesn't. Nothing can be loaded from either.
const (
	schemaURL   = "conclave:///schema"
	oppositeURL = "conclave:///opposite"
)

// Schema is a compiled JSON Schema (draft 4, 6, 7, 2019-09 or 2020-12). It is safe for
// concurrent use, and runs one validation at a time.
//
// Regular expressions use Go's syntax (RE2). They take linear time, and have no lookaround
// or backreferences. The keywords format and content* are annotations in every draft.
type Schema struct {
	root *jsonschema.Schema
	// opposite tells whether a value satisfies the schema without gathering
	// what is wrong with it: within "not" the library doesn't.
	opposite *jsonschema.Schema

	// instructions is the size of its compiled patterns.
	instructions int
	otherDialect bool

	turn  sync.Mutex
	steps *steps
}

// CompileSchema compiles a schema from JSON. References must stay within the schema. An
// InvalidError gives the problem and its place as a JSON pointer.
func CompileSchema(document []byte) (*Schema, error) {
	if len(document) > MaxSchemaBytes {
		return nil, invalid("schema", "it has %d bytes; the limit is %d", len(document), MaxSchemaBytes)
	}
	decoded, err := decodeJSON(document)
	if err != nil {
		return nil, invalid("schema", "%v", err)
	}
	if n := countNodes(decoded); n > MaxSchemaNodes {
		return nil, invalid("schema", "it has %d objects, arrays and scalars; the limit is %d", n, MaxSchemaNodes)
	}
	if object, ok := decoded.(map[string]any); ok {
		if _, err := checkDialect(object, ""); err != nil {
			return nil, err
		}
	}
	s, err := compile(decoded)
	if err != nil {
		return nil, schemaFault(err)
	}
	return s, nil
}

// Instructions returns the size of the schema's compiled regular expressions.
func (s *Schema) Instructions() int { return s.instructions }

// maxValidatedBytes bounds the values that are being validated at a time. A document
// in memory can take more than a hundred times what its text does.
const maxValidatedBytes = MaxValueBytes

// validated weighs the values that are being validated, of whatever store: the memory
// is the process's.
var validated = semaphore.NewWeighted(maxValidatedBytes)

// Validate returns nil if value satisfies the schema, and otherwise a *SchemaError. A
// value fails if its media type or content isn't JSON or YAML, or if checking it takes too
// many steps.
func (s *Schema) Validate(value []byte, mediaType string) error {
	return new(Workspace).Validate(s, value, mediaType)
}

// Validate is Schema.Validate within the workspace, whose error it may return.
func (w *Workspace) Validate(s *Schema, value []byte, mediaType string) error {
	weight := min(int64(len(value)), maxValidatedBytes)
	_ = validated.Acquire(context.Background(), weight) // it waits for others as long as they take
	defer validated.Release(weight)
	var document any
	if err := w.Run(decodeBytes(value, syntaxOf(mediaType)), func() (err error) {
		if document, err = decodeOne(value, mediaType); err != nil {
			return &SchemaError{Violations: []Violation{{Message: err.Error()}}}
		}
		return nil
	}); err != nil {
		return err
	}
	return w.validateDecoded(s, document, new(int))
}

// validateDecoded adds the steps that it takes to spent.
func (w *Workspace) validateDecoded(s *Schema, document any, spent *int) error {
	s.turn.Lock()
	defer s.turn.Unlock()
	var satisfies bool
	enough := s.steps.enough(maxSchemaSteps, func() { satisfies = s.opposite.Validate(document) != nil })
	*spent += maxSchemaSteps - s.steps.left
	if !enough {
		return &SchemaError{Violations: []Violation{{Message: "takes too many steps to validate; simplify the schema or split the value"}}}
	}
	if satisfies {
		return nil
	}
	found := []Violation{{Message: "doesn't satisfy the schema; locating the violation takes too many steps"}}
	// Most values take few steps, so the memory for many is reserved only when needed.
	for _, limit := range []int{maxViolationSteps / 256, maxViolationSteps / 16, maxViolationSteps} {
		enough := false
		if err := w.Run(int64(limit)*violationStepBytes, func() error {
			enough = s.steps.enough(limit, func() { found = violations(s.root.Validate(document)) })
			*spent += limit - s.steps.left
			return nil
		}); err != nil || enough {
			break
		}
	}
	return &SchemaError{Violations: found}
}

// steps counts down what is left of the work that a validation may take.
type steps struct {
	left int
}

// tooManySteps is what take panics with: the library has no other way out.
type tooManySteps struct{}

// enough calls validate and tells whether it could do with so many steps.
func (s *steps) enough(limit int, validate func()) (enough bool) {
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

func (s *steps) take(n int) {
	s.left -= n
	if s.left < 0 {
		panic(tooManySteps{})
	}
}

// schemaCompiler makes one schema, whose parts count their steps.
type schemaCompiler struct {
	steps *steps
	// whole tells that all that the document holds is compiled.
	whole        bool
	schemas      int
	patterns     map[string]*pattern
	instructions int
	otherDialect bool
}

// compile returns the library's error, or an InvalidError.
func compile(document any) (*Schema, error) {
	c := schemaCompiler{steps: new(steps), patterns: map[string]*pattern{}}
	library := jsonschema.NewCompiler()
	library.DefaultDraft(jsonschema.Draft2020)
	library.UseLoader(noLoader{})
	library.UseRegexpEngine(c.pattern)
	// A vocabulary of no keywords: the library shows it each schema that it
	// has compiled.
	library.RegisterVocabulary(&jsonschema.Vocabulary{URL: "conclave:///steps", Compile: c.meter})
	library.AssertVocabs()
	opposite := map[string]any{"not": map[string]any{"$ref": schemaURL}}
	if err := errors.Join(library.AddResource(schemaURL, document), library.AddResource(oppositeURL, opposite)); err != nil {
		return nil, err
	}
	s := &Schema{steps: c.steps}
	var err error
	if s.root, err = library.Compile(schemaURL); err != nil {
		return nil, err
	}
	c.whole, s.instructions, s.otherDialect = true, c.instructions, c.otherDialect
	if s.opposite, err = library.Compile(oppositeURL); err != nil {
		return nil, err
	}
	return s, nil
}

// noLoader refuses every reference beyond the document.
type noLoader struct{}

func (noLoader) Load(string) (any, error) { return nil, errors.New("nothing is loaded") }

// meter makes the schema that was just compiled count its steps before its
// parts are evaluated. The library has a place for a check of that kind where
// it checks formats, which are annotations here, so it is free. It
// compares with enum and const before that, so they are taken from it.
func (c *schemaCompiler) meter(ctx *jsonschema.CompilerContext, keywords map[string]any) (jsonschema.SchemaExt, error) {
	if c.whole {
		return nil, nil // of the opposite
	}
	s := ctx.Enqueue(nil) // the schema itself
	c.schemas++
	if c.schemas > MaxSubschemas {
		return nil, invalid("schema", "it has more than %d subschemas", MaxSubschemas)
	}
	at, inside := strings.CutPrefix(s.Location, schemaURL+"#")
	if !inside {
		return nil, invalid("schema", "it refers to %q; copy external schemas into this one", clip(s.Location))
	}
	other, err := checkDialect(keywords, schemaPointer(at))
	if err = cmp.Or(err, checkKeywords(s, keywords, schemaPointer(at))); err != nil {
		return nil, err
	}
	c.otherDialect = c.otherDialect || other
	cost := costOf(s)
	s.Format = &jsonschema.Format{Name: "steps", Validate: func(v any) error {
		c.steps.take(cost.of(v))
		return nil
	}}
	only := allowed{enum: s.Enum, constant: s.Const}
	s.Enum = nil
	s.Const = nil
	if only == (allowed{}) {
		return nil, nil
	}
	return only, nil
}

// allowed are the keywords enum and const of a schema; each may be absent.
type allowed struct {
	enum     *jsonschema.Enum
	constant *any
}

// Validate compares v with the values allowed.
func (a allowed) Validate(ctx *jsonschema.ValidatorContext, v any) {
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

// equalSteps is what it takes to compare two scalars: numbers are compared as
// fractions.
const equalSteps = 4

// stepCost is what evaluating a schema takes, less what its parts take.
type stepCost struct {
	always    int
	eachChild int
	unique    bool
}

// costOf charges a schema for each part that it may evaluate, since a part
// that fails at once can't charge for itself.
func costOf(s *jsonschema.Schema) stepCost {
	cost := stepCost{always: 4, eachChild: 1, unique: s.UniqueItems}
	cost.always += len(s.AllOf) + len(s.AnyOf) + len(s.OneOf) + len(s.DependentSchemas) + len(s.Required)
	for _, names := range s.DependentRequired {
		cost.always += len(names)
	}
	for _, dependency := range s.Dependencies {
		names, _ := dependency.([]string) // or a schema
		cost.always += 1 + len(names)
	}
	if s.Enum != nil {
		cost.always += equalSteps * countNodes(s.Enum.Values)
	}
	if s.Const != nil {
		cost.always += equalSteps * countNodes(*s.Const)
	}
	if s.PropertyNames != nil {
		cost.eachChild++
	}
	return cost
}

func (c stepCost) of(v any) int {
	switch v := v.(type) {
	case map[string]any:
		return c.always + c.eachChild*len(v)
	case []any:
		n := c.always + c.eachChild*len(v)
		if c.unique {
			// The library compares each of up to 20 items with each, and hashes more.
			n += equalSteps * countNodes(v) * min(len(v), 10)
		}
		return n
	}
	return c.always
}

// countNodes is how many arrays, objects and scalars v has.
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

// pattern compiles a regular expression that counts its steps.
func (c *schemaCompiler) pattern(expression string) (jsonschema.Regexp, error) {
	if known := c.patterns[expression]; known != nil {
		return known, nil
	}
	if len(expression) > MaxPatternBytes {
		return nil, fmt.Errorf("it has %d bytes; the limit is %d", len(expression), MaxPatternBytes)
	}
	parsed, err := resyntax.Parse(expression, resyntax.Perl)
	if err != nil {
		return nil, patternFault(err)
	}
	program, err := resyntax.Compile(parsed.Simplify())
	if err != nil {
		return nil, patternFault(err)
	}
	c.instructions += len(program.Inst)
	if c.instructions > maxPatternInstructions {
		return nil, errors.New("the schema's patterns are too large in total; reduce repetitions such as {1,1000}")
	}
	compiled, err := regexp.Compile(expression)
	if err != nil {
		return nil, patternFault(err)
	}
	c.patterns[expression] = &pattern{compiled, len(program.Inst), c.steps}
	return c.patterns[expression], nil
}

// patternFault says in few words what Go has against an expression.
func patternFault(err error) error {
	var fault *resyntax.Error
	if errors.As(err, &fault) {
		return errors.New(fault.Code.String())
	}
	return err
}

type pattern struct {
	*regexp.Regexp
	instructions int
	steps        *steps
}

// MatchString takes, at worst, time in proportion to both lengths.
func (p *pattern) MatchString(s string) bool {
	p.steps.take(1 + len(s)*p.instructions/100)
	return p.Regexp.MatchString(s)
}

// schemaFault turns the library's error about a schema into an InvalidError.
func schemaFault(err error) error {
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
		return invalid("schema", "it refers to %q; copy external schemas into this one", clip(remote.URL))
	}
	return invalid("schema", "%s", clip(strings.ReplaceAll(err.Error(), schemaURL, "")))
}

// defaultDialect applies to a schema without $schema.
const defaultDialect = "https://json-schema.org/draft/2020-12/schema"

// dialects matches the values of $schema that the library knows.
var dialects = regexp.MustCompile(`^https?://json-schema\.org/(draft-0[467]/|draft/(2019-09|2020-12)/)?schema#?$`)

// OtherDialect reports whether a $schema in s differs from the URL of draft 2020-12.
func (s *Schema) OtherDialect() bool { return s.otherDialect }

// checkDialect refuses an unknown $schema in the subschema at the pointer.
func checkDialect(keywords map[string]any, pointer string) (other bool, err error) {
	dialect, has := keywords["$schema"]
	if !has || dialect == defaultDialect || dialect == defaultDialect+"#" {
		return false, nil
	}
	if name, _ := dialect.(string); !dialects.MatchString(name) {
		return false, invalid("schema", "at %q: $schema may only be draft 4, 6, 7, 2019-09 or 2020-12, such as %q",
			pointer+"/$schema", defaultDialect)
	}
	return true, nil
}

// metaschema2019 is embedded in the library.
var metaschema2019 = sync.OnceValue(func() *jsonschema.Schema {
	return jsonschema.NewCompiler().MustCompile(jsonschema.Draft2019.String())
})

// checkKeywords makes the checks that the library skips once a vocabulary is
// registered: it validates neither the subschemas of draft 2019-09 nor "definitions"
// in draft 2020-12, and would then divide by zero.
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
