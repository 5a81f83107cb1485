package identity

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/contract/admin"
)

// This file explains mistakes in the identity file, the JSON file (admin.IdentityFile) that says which ServiceAccount
// tokens and ID tokens a node accepts.

// maxUnknownFields limits the unknown fields that are named.
const maxUnknownFields = 10

// describeDecodeError adds the line number and the expected form to an error of the JSON decoder.
func describeDecodeError(raw []byte, err error) error {
	line := func(offset int64) int { return 1 + bytes.Count(raw[:min(offset, int64(len(raw)))], []byte("\n")) }
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		err = fmt.Errorf("line %d: %w", line(max(syntax.Offset-1, 0)), err)
	} else if typeErr, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && typeErr.Field != "" {
		return fmt.Errorf("line %d: %s has the JSON type %s; expected %s",
			line(typeErr.Offset), typeErr.Field, typeErr.Value, jsonType(typeErr.Type))
	}
	return fmt.Errorf("expected a JSON object with oidc, or with audience, issuers and keys: %w", err)
}

func jsonType(t reflect.Type) string {
	return map[reflect.Kind]string{
		reflect.String: "a string",
		reflect.Int64:  "a whole number",
		reflect.Slice:  "a list",
		reflect.Struct: "an object",
	}[t.Kind()]
}

// unknownFields describes the fields of a valid JSON text that an identity file doesn't have.
// They are tolerated, because a newer operator may write them.
func unknownFields(raw []byte) []string {
	var file any
	_ = json.Unmarshal(raw, &file) // The caller has decoded it.
	found := findUnknownFields(file, reflect.TypeFor[admin.IdentityFile](), "")
	return found[:min(len(found), maxUnknownFields)]
}

// findUnknownFields recursively describes the fields of a decoded JSON value that type t lacks.
func findUnknownFields(value any, t reflect.Type, path string) (found []string) {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if list, ok := value.([]any); ok && t.Kind() == reflect.Slice {
		for i, item := range list[:min(len(list), maxIssuers)] {
			found = append(found, findUnknownFields(item, t.Elem(), fmt.Sprintf("%s[%d].", strings.TrimSuffix(path, "."), i))...)
		}
	}
	object, ok := value.(map[string]any)
	if !ok || t.Kind() != reflect.Struct {
		return found
	}
	known := make([]string, t.NumField())
	for i := range known {
		known[i], _, _ = strings.Cut(t.Field(i).Tag.Get("json"), ",")
	}
	for _, name := range slices.Sorted(maps.Keys(object)) {
		// The decoder ignores letter case too.
		if i := slices.IndexFunc(known, func(k string) bool { return strings.EqualFold(k, name) }); i >= 0 {
			found = append(found, findUnknownFields(object[name], t.Field(i).Type, path+known[i]+".")...)
		} else if len(found) < maxUnknownFields {
			found = append(found, fmt.Sprintf("%.80q is none of %s", path+name, strings.Join(known, ", ")))
		}
	}
	return found
}

// logUnusable logs that the identity file can't be loaded. current is the version that stays in use.
func logUnusable(logger *slog.Logger, problem string, current *loadedFile) {
	if current.raw == nil {
		logger.Warn("the identity file is unusable; nobody can sign in or use a ServiceAccount token until it is fixed", "error", problem)
	} else {
		logger.Warn("the identity file is unusable; keeping the last good one", "error", problem, "keys", len(current.byID))
	}
}

// logLoaded logs a newly loaded identity file, with a warning for each likely mistake.
func logLoaded(logger *slog.Logger, keys *loadedFile) {
	logger.Info("loaded the identity file", "audience", keys.file.Audience, "keys", len(keys.byID),
		"skipped", len(keys.skippedKeys), "signIn", keys.file.OIDC != nil)
	for _, reason := range keys.ignoredFields {
		logger.Warn("ignored a field of the identity file; correct or remove it", "reason", reason)
	}
	for _, reason := range keys.skippedKeys {
		logger.Warn("skipped a key of the identity file; tokens that it signed are refused", "reason", reason)
	}
	if count := keys.countIssuersWithoutKeyIDs(); count > 1 {
		logger.Warn("several issuers of the identity file share their keys; give each its keyIDs", "issuers", count)
	}
}
