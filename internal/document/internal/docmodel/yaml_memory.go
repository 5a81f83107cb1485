package docmodel

import "bytes"

const (
	// heldTokenBytes is the memory of a token that the YAML scanner holds back, in a list that grows.
	heldTokenBytes = 400
	// shortBracketBytes is the length up to which the tokens in brackets need no memory worth counting.
	shortBracketBytes = 1024
)

// MemoryToScanYAML estimates the memory of the tokens that the YAML scanner holds back while they may be a name. It
// does so up to a closing bracket, which in JSON is the end of the file, and for any run of tokens without punctuation.
// Ordinary YAML needs no such memory.
func MemoryToScanYAML(text []byte) int64 {
	count := func(text []byte, marks string) (n int64) {
		for i := range len(marks) {
			n += int64(bytes.Count(text, []byte{marks[i]}))
		}
		return n
	}
	// The parser's other estimates already allow for one token next to each punctuation mark.
	tokens := max(0, count(text, `"'`)/2+count(text, "&*!")-count(text, ",:-"))
	// Quotes and comments may hide a closing bracket, so assume that it ends the text.
	if rest := fromLongBracket(text); rest != nil {
		// An item is a value and a comma or a bracket, and its name adds three tokens.
		items := count(rest, ",[{")
		tokens += 2*items + 3*min(items, count(rest, ":?")) + count(rest, "&!#")
	}
	return tokens * heldTokenBytes
}

// fromLongBracket returns the text from its first opening bracket that doesn't plainly close soon, or nil.
func fromLongBracket(text []byte) []byte {
	for {
		start := bytes.IndexAny(text, "[{")
		if start < 0 {
			return nil
		}
		inside := text[start+1 : min(start+shortBracketBytes, len(text))]
		end := bytes.IndexAny(inside, `[]{}"'#!`)
		if end < 0 || (inside[end] != ']' && inside[end] != '}') {
			return text[start:]
		}
		text = text[start+1+end:]
	}
}
