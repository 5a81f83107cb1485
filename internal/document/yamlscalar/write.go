package yamlscalar

import (
	"cmp"
	"regexp"
	"strings"
)

var (
	// keyword matches null, the booleans, infinity, NaN, and the keys of YAML 1.1 for a merge and a default value.
	keyword = regexp.MustCompile(`(?i)^(|~|null|y|n|yes|no|on|off|true|false|inf|nan|[-+]?\.(inf|nan)|<<|=)$`)
	// number matches the numbers of all parsers, once their underscores are removed.
	number = regexp.MustCompile(
		`(?i)^[-+]?(0x[0-9a-f]*|0o[-+]?[0-7]*|0b[-+]?[01]*|[0-9]*(:[0-5]?[0-9])*(\.[0-9]*)?(e[-+]?[0-9]+)?)$`)
	// numberStart excludes texts such as e5, _1 and a lone dot, which no parser takes for a number.
	numberStart = regexp.MustCompile(`^([0-9]|[-+.][._]*[0-9_])`)
	timestamp   = regexp.MustCompile(`^[0-9]{4}-[0-9]{1,2}-[0-9]{1,2}($|([Tt]|[ \t]+)[0-9]{1,2}:[0-9])`)
	// exponent captures the integer part, the fraction, and the exponent's letter, sign and digits.
	exponent = regexp.MustCompile(`^(-?[0-9]+)(\.[0-9]+)?([eE])([-+]?)([0-9]+)$`)
)

// NeedsQuotes reports whether some parser would read a string as another type if it had no quotes, like no, 22:22 or
// 1e3. It doesn't cover the syntax, such as a colon before a space, which each emitter knows.
func NeedsQuotes(text string) bool {
	if keyword.MatchString(text) || timestamp.MatchString(text) {
		return true
	}
	return numberStart.MatchString(text) && number.MatchString(strings.ReplaceAll(text, "_", ""))
}

// Number returns a number of JSON as all parsers of YAML read it. YAML 1.1 takes 1e3 for a string, so that becomes
// 1.0e+3. Any other text stays.
func Number(text string) string {
	parts := exponent.FindStringSubmatch(text)
	if parts == nil {
		return text
	}
	return parts[1] + cmp.Or(parts[2], ".0") + parts[3] + cmp.Or(parts[4], "+") + parts[5]
}
