package layered

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/internal/document"
)

// A change is harmful if it makes worse what readers get. Each rule compares the state before the change with the state
// after it, so a fault that exists already blocks nothing. This file has the rules for a single file, harm_merge.go
// those for a merged file, harm_names.go and harm_splits.go those for renamed and split files, and harm_layers.go
// those for the layers.

// Harm is one way in which a change makes worse what readers get. It quotes no value.
type Harm struct {
	// Rule is one of the constants in package remedy, such as remedy.RuleSyntax.
	Rule string
	// Key is the key or the layer that needs a correction, or "".
	Key string
	// Line and Column count from 1, and are 0 if unknown. Field is a JSON pointer, or "".
	Line, Column int
	Field        string
	// Text follows the harm's location in a message. It names the effect on readers, and the remedy.
	Text string
	// Sources has the values that show the harm, such as the sources of a merged file.
	Sources []document.Part
	// Occasion gives a harm another digest than an earlier one with the same text and sources.
	Occasion string
}

// String returns the harm's location, followed by the text.
func (h Harm) String() string {
	switch {
	case h.Key == "":
		return h.Text
	case strings.HasSuffix(h.Key, "/"):
		return fmt.Sprintf("layer %q %s", h.Key, h.Text)
	}
	return remedy.Location(h.Key, h.Line, h.Column) + ": " + h.Text
}

// HarmFinder applies the rules to one change.
type HarmFinder struct {
	Workspace *document.Workspace
	// IsSensitive reports whether the names of a key's fields must stay hidden, and IsTemplate whether it needn't
	// parse.
	IsSensitive, IsTemplate func(key string) bool

	// OmitsMergeAdvice saves describing the old faults of merged files.
	OmitsMergeAdvice bool
	// BaseKey may name a file that CheckFile keeps parsed, because it is the first source of the next CheckMerge.
	BaseKey string

	// Harms are the reasons to refuse the change. Advice has the faults that are no such reason, as the old ones are.
	Harms, Advice []Harm
	// Err is the first error of Workspace.Reserve. The lists are then incomplete.
	Err error

	// isListed has the message of each harm and advice, because several channels may share a merged file.
	isListed map[string]bool
	// isBroken has the keys whose content is reported as a harm. Their merges would only repeat that.
	isBroken map[string]bool
	// before and after each keep their base parsed.
	before, after document.Merger
	// newFields has the fields of the new files that CheckRenames has parsed, by key.
	newFields map[string]SortedKeys
	// comparedBytes is the size of the sources that valuesOf was asked to merge.
	comparedBytes int
}

// MaxHarms is the number of harms beyond which a HarmFinder records only violations of schemas, which can't be forced.
const MaxHarms = 1000

// Add records a harm, or advice if isNew is false.
func (f *HarmFinder) Add(harm Harm, isNew bool) {
	id := fmt.Sprint(isNew, harm)
	if f.isListed[id] || (len(f.Harms) >= MaxHarms && harm.Rule != remedy.RuleSchema) {
		return
	}
	if f.isListed == nil {
		f.isListed = map[string]bool{}
	}
	f.isListed[id] = true
	if isNew {
		f.Harms = append(f.Harms, harm)
	} else {
		f.Advice = append(f.Advice, harm)
	}
}

// Digest identifies the harms and the values that show them. It omits sensitive values, because it could confirm a
// guess.
func (f *HarmFinder) Digest() string {
	hash := sha256.New()
	for i, harm := range f.Harms {
		_, _ = fmt.Fprintf(hash, "%q%s\n", harm, harm.Occasion) // A hash never fails.
		// A file may have a harm in each line, so hashing it for each harm would take quadratic time.
		if i > 0 && slices.EqualFunc(harm.Sources, f.Harms[i-1].Sources, IsSamePart) {
			continue
		}
		for _, source := range harm.Sources {
			if !f.IsSensitive(source.Key) {
				_, _ = fmt.Fprintf(hash, "%d %s\n", len(source.Value), source.Value)
			}
		}
	}
	return fmt.Sprintf("%.6x", hash.Sum(nil))
}

func (f *HarmFinder) hidesAny(sources []document.Part) bool {
	return slices.ContainsFunc(sources, func(source document.Part) bool { return f.IsSensitive(source.Key) })
}

// causeOf returns the mistake in the sources that err describes, or nil. It records a lack of memory in f.Err.
func causeOf[T error](f *HarmFinder, err error) T {
	mistake, isMistake := errors.AsType[T](err)
	if !isMistake && !errors.Is(err, document.ErrTooLarge) {
		f.Err = cmp.Or(f.Err, err)
	}
	return mistake
}

// readability says which parsers accept a file. A higher value is worse.
type readability int

const (
	allParsers readability = iota
	// lenientParsers accept what a render can merge, such as JSON with a trailing comma.
	lenientParsers
	// lastValueParsers accept a name that appears twice, as Helm and Rails do. No render can merge such a file.
	lastValueParsers
	noParser
)

// CheckFile applies the rules for the new value of one key. stored is nil for a new key.
func (f *HarmFinder) CheckFile(stored *document.Part, file document.Part) {
	switch {
	case stored != nil && IsSamePart(*stored, file):
		return
	case stored != nil && document.Empties(*stored, file):
		f.addEmptied(*stored)
		return
	case f.IsTemplate(file.Key):
		return
	case stored != nil && f.becomesScalar(*stored, file):
		f.addScalar(file)
		return
	}
	level, mistake := f.parse(file)
	if level == allParsers {
		return
	}
	format := document.FileFormat(file)
	isNew := level > f.toleratedLevel(stored, file, mistake)
	if !isNew && level == lenientParsers {
		return
	}
	if f.IsSensitive(file.Key) {
		mistake = mistake.WithoutNames()
	}
	f.Add(Harm{
		Rule: remedy.RuleSyntax, Key: file.Key, Line: mistake.Line, Column: mistake.Column, Sources: []document.Part{file},
		Text: fmt.Sprintf("the file doesn't parse as %s, so its readers would fail: %.300s", format, mistake.Reason),
	}, isNew)
	f.markBroken(file.Key, isNew && level > lenientParsers)
}

// toleratedLevel returns how unreadable a file with a mistake may be. That is the level of the stored file, if there is
// one.
func (f *HarmFinder) toleratedLevel(
	stored *document.Part, file document.Part, mistake *document.DecodeError,
) readability {
	format := document.FileFormat(file)
	// Each program has its own dialect of properties and dotenv, but no dialect explains a missing byte order mark. A
	// quote that never closes suits only readers that keep quotes as text, and is far more often a slip.
	mayBeDialect := format != document.JSON && format != document.YAML && format != document.TOML &&
		!document.LacksMark(file) && !mistake.IsUnclosed
	switch {
	case mayBeDialect && (stored == nil || document.IsEmptyFile(*stored) || document.FileFormat(*stored) != format):
		return noParser
	case stored == nil:
		return lenientParsers // The new file's program may accept comments.
	}
	level, _ := f.parse(*stored)
	return level
}

// becomesScalar reports whether a file with fields is replaced by a single value. A key that isn't named like a file
// may well change its kind, as when an overlay's null deletes it.
func (f *HarmFinder) becomesScalar(stored, file document.Part) bool {
	if !IsNamedFile(file.Key) {
		return false
	}
	if isScalar, _ := f.Workspace.IsScalar(file); !isScalar {
		return false
	}
	wasScalar, _ := f.Workspace.IsScalar(stored)
	return !wasScalar && document.HasFields(stored) && !document.IsEncrypted(stored.Value) &&
		f.Workspace.Mistake(stored) == nil
}

// CheckFileOverHidden is CheckFile for a writer that must learn nothing about the stored value. It assumes a valid file
// with content.
func (f *HarmFinder) CheckFileOverHidden(file document.Part) {
	_, isNull := f.Workspace.IsScalar(file)
	switch {
	case document.IsEmptyFile(file):
		f.addEmptied(file)
	case isNull && IsNamedFile(file.Key):
		f.addScalar(file)
	default:
		f.CheckFile(nil, file)
	}
}

func (f *HarmFinder) addScalar(file document.Part) {
	f.Add(Harm{Rule: remedy.RuleEmptied, Key: file.Key, Sources: []document.Part{file},
		Text: "the file would hold only null or a single value, so its readers would lose all its fields; " +
			document.EmptiedRemedy}, true)
	f.markBroken(file.Key, true)
}

func (f *HarmFinder) markBroken(key string, isBroken bool) {
	if f.isBroken == nil {
		f.isBroken = map[string]bool{}
	}
	f.isBroken[key] = isBroken
}

func (f *HarmFinder) addEmptied(file document.Part) {
	f.Add(Harm{Rule: remedy.RuleEmptied, Key: file.Key, Sources: []document.Part{file},
		Text: "the file would be empty, so its readers would lose all its fields; " + document.EmptiedRemedy}, true)
}

// parse returns how readable a file is, with the mistake that the store's parsers find. A file beyond their limits
// counts as readable, and has no mistake.
func (f *HarmFinder) parse(file document.Part) (readability, *document.DecodeError) {
	switch {
	case document.PlainlyParses(file), document.IsEncrypted(file.Value):
		return allParsers, nil
	case document.IsEmptyFile(file) && document.FileFormat(file) == document.JSON:
		return noParser, &document.DecodeError{Line: 1, Reason: "it is empty; write {}"}
	}
	file.MediaType = document.TypeOf(file.Key, file.MediaType)
	strictMistake := causeOf[*document.DecodeError](f, f.checkWrite(file))
	if strictMistake == nil {
		return allParsers, nil
	}
	switch mistake := f.Workspace.Mistake(file); {
	case mistake == nil:
		return lenientParsers, strictMistake
	case mistake.IsLimit:
		return allParsers, nil
	case mistake.IsOnlyRepeat:
		return lastValueParsers, mistake
	default:
		return noParser, mistake
	}
}

func (f *HarmFinder) checkWrite(file document.Part) error {
	if file.Key != f.BaseKey {
		return f.Workspace.CheckWrite(file)
	}
	f.after.Workspace = f.Workspace
	return f.after.CheckBase(file)
}

// DropBase frees the parsed file that BaseKey names.
func (f *HarmFinder) DropBase() { f.after = document.Merger{} }
