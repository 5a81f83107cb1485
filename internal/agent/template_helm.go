package agent

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"text/template"

	sprig "github.com/go-task/slim-sprig/v3"
)

// These are the functions taken from Sprig, Helm's function library, grouped by how their untyped arguments are
// converted. The same document must give the same output, so none reads the clock, the environment, the network
// or random numbers, or depends on the order of a map.
const (
	helmOfValues = `upper lower title trim trimAll trimPrefix trimSuffix trunc substr repeat replace contains hasPrefix hasSuffix plural
		sha1sum sha256sum adler32sum b32enc base dir ext clean atoi until empty coalesce all any ternary toPrettyJson
		list first rest last initial append prepend concat reverse uniq without compact chunk dict get hasKey pick omit pluck dig
		regexMatch regexFind regexFindAll regexReplaceAll regexReplaceAllLiteral regexSplit regexQuoteMeta`
	helmOfNumbers = "int int64 float64 add add1 sub mul div mod max min maxf minf ceil floor round"
	helmOfTexts   = "toString squote cat"
	// itemsMax limits the length of the list that the function until returns.
	itemsMax = 100_000
)

// helmFunctions returns Sprig's functions, adapted to a document's values.
func helmFunctions() template.FuncMap {
	library := sprig.TxtFuncMap()
	adapted := template.FuncMap{
		"fromJson": fromJSON, "sortAlpha": sortAlpha,
		"fail": func(message string) (string, error) { return "", safeError(message) },
		"keys": func(object map[string]any) []any { return toList(slices.Sorted(maps.Keys(object))) },
	}
	for names, convert := range map[string]func(any) (any, error){
		helmOfValues:  func(value any) (any, error) { return value, nil },
		helmOfNumbers: toNumber,
		helmOfTexts:   func(value any) (any, error) { return text(value) },
	} {
		for name := range strings.FieldsSeq(names) {
			adapted[name] = func(arguments ...any) (any, error) {
				return callHelm(name, reflect.ValueOf(library[name]), convert, arguments)
			}
		}
	}
	return adapted
}

// callHelm calls a Sprig function, and converts its arguments and result. text/template turns a panic, as for a
// wrong type, into an error.
func callHelm(name string, function reflect.Value, convert func(any) (any, error), arguments []any) (_ any, err error) {
	in, signature := make([]reflect.Value, len(arguments)), function.Type()
	for i, argument := range arguments {
		want := signature.In(min(i, signature.NumIn()-1))
		if signature.IsVariadic() && i >= signature.NumIn()-1 {
			want = want.Elem()
		}
		switch number, isInteger := argument.(int64); {
		case want.Kind() == reflect.String:
			argument, err = text(argument)
		case want.Kind() == reflect.Int && isInteger:
			argument = int(number)
		case want.Kind() == reflect.Interface:
			argument, err = convert(argument)
		}
		if err != nil {
			return nil, err
		}
		in[i] = reflect.ValueOf(argument)
	}
	if tooLarge(name, in) {
		return nil, errOutputLimit
	}
	out := function.Call(in)
	if len(out) == 2 && !out[1].IsNil() {
		return nil, safeError(name + " can't use its arguments")
	}
	switch result := out[0].Interface().(type) {
	case nil:
		return null(nil), nil
	case []string:
		return toList(result), nil
	case []int:
		return toList(result), nil
	case [][]any:
		return toList(result), nil
	default:
		return result, nil
	}
}

// tooLarge reports whether a function that multiplies its arguments could exceed the output's limit.
func tooLarge(name string, in []reflect.Value) bool {
	switch name {
	case "until":
		return in[0].Int() > itemsMax || in[0].Int() < -itemsMax
	case "repeat":
		return in[0].Int() > int64(outputBytesMax/max(1, in[1].Len())) // repeat COUNT TEXT
	case "replace": // replace OLD NEW TEXT
		return strings.Count(in[2].String(), in[0].String())*in[1].Len() > outputBytesMax
	case "regexReplaceAll", "regexReplaceAllLiteral": // regexReplaceAll PATTERN TEXT NEW
		return in[1].Len()*in[2].Len() > 16*outputBytesMax
	}
	return false
}

// toNumber converts a scalar to a number, and passes booleans through. It returns an error for other text, which
// Sprig would silently treat as 0.
func toNumber(value any) (any, error) {
	s, err := text(value)
	if _, isBool := value.(bool); isBool || err != nil {
		return value, err
	} else if integer, err := strconv.ParseInt(s, 10, 64); err == nil {
		return integer, nil
	} else if number, err := strconv.ParseFloat(s, 64); err == nil {
		return number, nil
	}
	return nil, safeError("the value is not a number; correct it, or use default")
}

func toList[T any](items []T) []any {
	list := make([]any, len(items))
	for i, item := range items {
		list[i] = item
	}
	return list
}

func sortAlpha(list []any) (_ []any, err error) {
	texts := make([]string, len(list))
	for i := 0; i < len(list) && err == nil; i++ {
		texts[i], err = text(list[i])
	}
	slices.Sort(texts)
	return toList(texts), err
}

// fromJSON parses JSON text. It keeps the digits of numbers, and returns an error for invalid text.
func fromJSON(text string) (value any, err error) {
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	if !json.Valid([]byte(text)) || decoder.Decode(&value) != nil {
		return nil, safeError("the value is not valid JSON")
	}
	return toTemplateValue(value), nil
}
