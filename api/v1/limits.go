package v1

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"k8s.io/apimachinery/pkg/util/validation/field"
)

// These patterns repeat those of the CRD's schema. memberName and clusterID also match "", an unset field.
var (
	noWhiteSpace = regexp.MustCompile(`^\S*$`)
	memberName   = regexp.MustCompile(`^([a-z]([-a-z0-9]*[a-z0-9])?)?$`)
	clusterID    = regexp.MustCompile(`^([0-9a-f]{32})?$`)
	// hostName matches a lowercase DNS name whose last label may be "*", such as cfg.example.*.
	hostName = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*(\.\*)?$`)
)

// The functions below repeat the schema's validation rules in Go.

// oneOf requires one of the allowed values.
func oneOf[T interface{ ~string | ~int32 }](path *field.Path, value T, allowed ...T) field.ErrorList {
	if slices.Contains(allowed, value) {
		return nil
	}
	names := make([]string, len(allowed))
	for i := range allowed {
		names[i] = fmt.Sprint(allowed[i])
	}
	return field.ErrorList{field.NotSupported(path, value, names)}
}

// oneOfIfSet is oneOf for an optional field.
func oneOfIfSet[T ~string](path *field.Path, value *T, allowed ...T) field.ErrorList {
	if value == nil {
		return nil
	}
	return oneOf(path, *value, allowed...)
}

// within requires a value from minimum to maximum.
func within[T ~int32 | ~int64](path *field.Path, value, minimum, maximum T) field.ErrorList {
	return multipleWithin(path, value, minimum, maximum, 1)
}

// multipleWithin requires a multiple of step from minimum to maximum.
func multipleWithin[T ~int32 | ~int64](path *field.Path, value, minimum, maximum, step T) field.ErrorList {
	switch {
	case value < minimum || value > maximum:
		return field.ErrorList{field.Invalid(path, value, fmt.Sprintf("must be from %d to %d", minimum, maximum))}
	case value%step != 0:
		return field.ErrorList{field.Invalid(path, value, fmt.Sprintf("must be a multiple of %d", step))}
	}
	return nil
}

// withinIfSet is within for an optional field.
func withinIfSet(path *field.Path, value *int64, minimum, maximum int64) field.ErrorList {
	if value == nil {
		return nil
	}
	return within(path, *value, minimum, maximum)
}

// maxLength limits the number of characters.
func maxLength(path *field.Path, text string, maximum int) field.ErrorList {
	if utf8.RuneCountInString(text) > maximum {
		return field.ErrorList{field.TooLong(path, text, maximum)}
	}
	return nil
}

// maxItems limits the number of items or entries.
func maxItems(path *field.Path, count, maximum int) field.ErrorList {
	if count > maximum {
		return field.ErrorList{field.TooMany(path, count, maximum)}
	}
	return nil
}

// matches requires text to match a pattern, and otherwise returns an error with the given message.
func matches(path *field.Path, text string, pattern *regexp.Regexp, message string) field.ErrorList {
	if !pattern.MatchString(text) {
		return field.ErrorList{field.Invalid(path, text, message)}
	}
	return nil
}

// forbidPrefixes refuses keys with a prefix that is reserved for the operator.
func forbidPrefixes(path *field.Path, entries map[string]string, prefixes ...string) field.ErrorList {
	var errs field.ErrorList
	for key := range entries {
		for _, prefix := range prefixes {
			if strings.HasPrefix(key, prefix) {
				errs = append(errs, field.Forbidden(path.Key(key), "keys under "+prefix+" belong to the operator"))
			}
		}
	}
	slices.SortFunc(errs, func(a, b *field.Error) int { return strings.Compare(a.Field, b.Field) })
	return errs
}
