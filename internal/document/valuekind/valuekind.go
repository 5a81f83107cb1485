package valuekind

import "encoding/json"

// Kind is the JSON type of a value, spelled as in a sentence.
type Kind string

// The kinds of values.
const (
	Unknown Kind = ""
	Null    Kind = "null"
	Boolean Kind = "a boolean"
	Number  Kind = "a number"
	String  Kind = "a string"
	List    Kind = "a list"
	Object  Kind = "an object"
)

// Of returns the kind of a value that was decoded into an interface, as by encoding/json.
func Of(value any) Kind {
	switch value.(type) {
	case nil:
		return Null
	case bool:
		return Boolean
	case json.Number, float64:
		return Number
	case string:
		return String
	case []any:
		return List
	case map[string]any:
		return Object
	}
	return Unknown
}

// IsValue reports whether a kind says what readers expect. Null doesn't, because it stands for a value that is not
// set yet.
func (k Kind) IsValue() bool { return k != Unknown && k != Null }
