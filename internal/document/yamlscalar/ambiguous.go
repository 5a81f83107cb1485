package yamlscalar

import (
	"fmt"
	"regexp"
	"strings"
)

// ambiguous lists the plain scalars that YAML 1.1 (https://yaml.org/type/) and the core
// schema of YAML 1.2 read differently. The first match counts.
var ambiguous = []struct {
	pattern *regexp.Regexp
	// what describes the scalar. The others say how YAML 1.1, YAML 1.2 and Conclave read it.
	what, v11, v12, ours string
}{
	{regexp.MustCompile(`^(y|Y|yes|Yes|YES|on|On|ON)$`), "yes, y or on", "true", "a string", "a string"},
	{regexp.MustCompile(`^(n|N|no|No|NO|off|Off|OFF)$`), "no, n or off", "false", "a string", "a string"},
	{octal, "number with a leading zero", "octal", "decimal", "a string in JSON and TOML"},
	{paddedDecimal, "number with a leading zero", "a string", "decimal", "a string in JSON and TOML"},
	{regexp.MustCompile(`^0o[0-7]+$`), "number with 0o", "a string", "octal", "octal"},
	{regexp.MustCompile(`^([-+]?0b[01_]+|[-+]0x[0-9a-fA-F_]+)$`),
		"binary or signed hexadecimal number", "a number", "a string", "a number"},
	{regexp.MustCompile(`^[-+]?([1-9][0-9]*_[0-9_]*|0[0-7]*_[0-7_]*|0x[0-9a-fA-F]*_[0-9a-fA-F_]*|[0-9]+(_[0-9_]*\.|\.[0-9]*_)[0-9_]*)$`),
		"number with underscores", "a number", "a string", "a number"},
	{regexp.MustCompile(`^[-+]?([1-9][0-9_]*(:[0-5]?[0-9])+|[0-9][0-9_]*(:[0-5]?[0-9])+\.[0-9_]*)$`),
		"number with colons", "a base-60 number", "a string", "a string"},
	{regexp.MustCompile(`^[-+]?([0-9]+[eE][-+]?|([0-9]+\.[0-9]*|\.[0-9]+)[eE])[0-9]+$`),
		"number like 1e3", "a string", "a number", "a number"},
	{regexp.MustCompile(`^\d{4}-(\d\d-\d\d|\d\d?-\d\d?([Tt]| +)\d\d?:\d\d:\d\d(\.\d*)?( *(Z|[-+]\d\d?(:\d\d)?))?)$`),
		"date", "a timestamp", "a string", "a string"},
}

// ambiguousStarts has the characters with which a match of those patterns can start.
const ambiguousStarts = "yYnNoO+-.0123456789"

var (
	octal         = regexp.MustCompile(`^[-+]?0+[1-7][0-7]+$`)
	paddedDecimal = regexp.MustCompile(`^[-+]?0[0-7]*[89][0-9]*$`)
	onlyYAML11    = regexp.MustCompile(
		`^([yYnN]|[Yy]es|YES|[Nn]o|NO|[Oo]n|ON|[Oo]ff|OFF|[-+]?[1-9][0-9_]*(:[0-5]?[0-9])+)$`)
)

// IsOctal reports whether a plain scalar is like 0755, which YAML 1.1 reads as octal and YAML 1.2 as decimal.
func IsOctal(scalar string) bool { return octal.MatchString(scalar) }

// IsZeroPadded reports whether a plain scalar has a leading zero on which parsers disagree. It may be a file's mode
// or a postal code, so a conversion to a format without such numbers keeps its digits as a string.
func IsZeroPadded(scalar string) bool { return IsOctal(scalar) || paddedDecimal.MatchString(scalar) }

// IsOnlyYAML11 reports whether a plain scalar is a boolean or a base-60 number that only YAML 1.1 has.
func IsOnlyYAML11(scalar string) bool { return onlyYAML11.MatchString(scalar) }

// IsAmbiguous reports whether YAML 1.1 and 1.2 read a plain scalar differently.
func IsAmbiguous(scalar string) bool { return Ambiguity(scalar) != "" }

// Ambiguity returns the warning for a plain scalar, or "".
func Ambiguity(scalar string) string {
	if scalar == "" || !strings.Contains(ambiguousStarts, scalar[:1]) {
		return ""
	}
	for _, a := range ambiguous {
		if a.pattern.MatchString(scalar) {
			return fmt.Sprintf("an unquoted %s is %s in YAML 1.1 but %s in YAML 1.2, and Conclave reads it as %s; "+
				"quote it if it is a string, or write it another way", a.what, a.v11, a.v12, a.ours)
		}
	}
	return ""
}
