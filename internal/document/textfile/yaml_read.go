package textfile

import (
	"bytes"
	"errors"
	"io"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf16"

	yamlv3 "go.yaml.in/yaml/v3"
	"go.yaml.in/yaml/v4"
	"go.yaml.in/yaml/v4/plugin/loaderlimits"
)

// maxYAMLDepth limits the nesting that v4 parses. Its scanner may move all tokens of a text once for each level, which
// would take minutes at the library's own limit of 10,000.
const maxYAMLDepth = 64

// EachYAMLDocument parses a stream and calls visit for each document. It returns the first error of visit, or a
// *SyntaxError.
//
// It also reads what v4 of the library refuses and v3 accepts, such as "it\'s", or a comment without a space before
// it. Helm and most Go programs read such files, and a stored release that has one must keep rendering.
func EachYAMLDocument(text []byte, visit func(root *yaml.Node) error) error {
	text = withVersion11(bytes.TrimPrefix(text, []byte(ByteOrderMark)))
	text, hasSurrogates := markSurrogates(text)
	next, newFallback := newV4Parser(text), newV3Parser
	if commentInSecondLine.Match(text) {
		next, newFallback = newV3Parser(text), newV4Parser
	}
	var firstErr error
	for count := 0; ; count++ {
		root, err := next()
		if err != nil && !errors.Is(err, io.EOF) && firstErr == nil {
			firstErr, next = err, newFallback(text).after(count)
			root, err = next()
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			mistake, _ := errors.AsType[*yaml.LoadError](errors.Join(firstErr, err)) // Only v4's error has a position.
			return diagnoseYAML(text, mistake)
		}
		if hasSurrogates {
			resolveSurrogates(root)
		}
		if err := visit(root); err != nil {
			return err
		}
	}
}

// commentInSecondLine matches a text whose first comment starts in the second line, and has a blank line or nothing
// after it, as a licence after "---" has. v4.0.0 moves that comment below the first field, so v3 reads such a text.
var commentInSecondLine = regexp.MustCompile(`\A[ \t]*(?:[^#\s].*)?\r?\n(?:[ \t]*#.*(?:\n|\z))+[ \t\r]*(?:\n|\z)`)

// A yamlParser returns the next document of a stream, or io.EOF.
type yamlParser func() (*yaml.Node, error)

// after returns a parser that skips some documents.
func (next yamlParser) after(skipped int) yamlParser {
	return func() (*yaml.Node, error) {
		for ; skipped > 0; skipped-- {
			if _, err := next(); err != nil {
				return nil, err
			}
		}
		return next()
	}
}

func newV4Parser(text []byte) yamlParser {
	limits := loaderlimits.New(loaderlimits.DepthValue(maxYAMLDepth))
	loader, _ := yaml.NewLoader(bytes.NewReader(text), yaml.WithPlugin(limits)) // Only a bad option gives an error.
	return func() (*yaml.Node, error) {
		root := new(yaml.Node)
		return root, loader.Load(root)
	}
}

func newV3Parser(text []byte) yamlParser {
	decoder := yamlv3.NewDecoder(bytes.NewReader(text))
	anchors := map[*yamlv3.Node]*yaml.Node{} // v3 lets a document use the anchors of earlier ones.
	return func() (*yaml.Node, error) {
		var root yamlv3.Node
		err := decoder.Decode(&root)
		return fromV3(&root, anchors), err
	}
}

// fromV3 converts a tree of v3's nodes. The two versions number kinds and styles alike.
func fromV3(old *yamlv3.Node, anchors map[*yamlv3.Node]*yaml.Node) *yaml.Node {
	n := &yaml.Node{
		Kind: yaml.Kind(old.Kind), Style: yaml.Style(old.Style), Tag: old.Tag, Value: old.Value,
		Anchor: old.Anchor, Alias: anchors[old.Alias], Line: old.Line, Column: old.Column,
		HeadComment: old.HeadComment, LineComment: old.LineComment, FootComment: old.FootComment,
	}
	if old.Anchor != "" {
		anchors[old] = n
	}
	for _, child := range old.Content {
		n.Content = append(n.Content, fromV3(child, anchors))
	}
	return n
}

// version12 matches the directive %YAML 1.2, with all the text that precedes it since the last document.
var version12 = regexp.MustCompile(`(?m)((?:\A|^\.\.\.\s)(?:\s|#.*\n|%TAG.*\n)*^%YAML[ \t]+1\.)2\b`)

// withVersion11 changes each %YAML 1.2 to 1.1. The library refuses the former, and reads both versions alike.
func withVersion11(text []byte) []byte {
	if !bytes.Contains(text, []byte("%YAML")) {
		return text
	}
	return version12.ReplaceAll(text, []byte("${1}1"))
}

// JSON writes an emoji as a surrogate pair, such as \ud83d\ude00, which the library refuses. Only the parser knows
// whether such a text is in double quotes, and so an escape. So markSurrogates hides its backslashes from the parser,
// which keeps all columns, and resolveSurrogates finishes the work.
const hiddenBackslash = "\ufdd0" // Unicode reserves this noncharacter for a program's internal use.

var (
	// surrogatesOrEscape matches an escaped surrogate pair, or any other escape, so that the second backslash of
	// \\ can't start a pair.
	surrogatesOrEscape = regexp.MustCompile(`\\u[dD][89abAB][[:xdigit:]]{2}\\u[dD][c-fC-F][[:xdigit:]]{2}|\\.`)
	markedSurrogates   = regexp.MustCompile(`\x{fdd0}u([[:xdigit:]]{4})\x{fdd0}u([[:xdigit:]]{4})`)
)

func markSurrogates(text []byte) (_ []byte, found bool) {
	mayHavePair := bytes.Contains(text, []byte(`\ud`)) || bytes.Contains(text, []byte(`\uD`))
	if !mayHavePair || bytes.Contains(text, []byte(hiddenBackslash)) {
		return text, false
	}
	marked := surrogatesOrEscape.ReplaceAllFunc(text, func(escape []byte) []byte {
		if len(escape) < len(`\ud83d\ude00`) {
			return escape
		}
		found = true
		return bytes.ReplaceAll(escape, []byte(`\`), []byte(hiddenBackslash))
	})
	return marked, found
}

// resolveSurrogates turns each marked pair in double quotes into its character, and restores the others.
func resolveSurrogates(n *yaml.Node) {
	restored := []*string{&n.HeadComment, &n.LineComment, &n.FootComment}
	if n.Style&yaml.DoubleQuotedStyle == 0 {
		restored = append(restored, &n.Value)
	} else {
		n.Value = markedSurrogates.ReplaceAllStringFunc(n.Value, func(pair string) string {
			digits := markedSurrogates.FindStringSubmatch(pair)
			units, _ := strconv.ParseUint(digits[1]+digits[2], 16, 32) // The pattern has checked the digits.
			return string(utf16.DecodeRune(rune(units>>16), rune(units&0xffff)))
		})
	}
	for _, text := range restored {
		*text = strings.ReplaceAll(*text, hiddenBackslash, `\`)
	}
	for _, child := range n.Content {
		resolveSurrogates(child)
	}
}
