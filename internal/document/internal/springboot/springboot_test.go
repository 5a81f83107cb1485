package springboot_test

import (
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/filepatch"
)

// A render skips a document with a condition, and a patch must not put a new field there.
func TestRendersAndPatchesFindTheSameConditions(t *testing.T) {
	for field, wantCondition := range map[string]bool{
		"spring.config.activate.on-profile: dev":          true,
		"spring.config.activate.onProfile: dev":           true,
		"spring.config.activate.ON_PROFILE: [dev]":        true,
		"spring.config.activate.on-profile[0]: dev":       true,
		"spring: {config: {activate: {onProfile: dev}}}":  true,
		"spring.config: {activate.onprofile: dev}":        true,
		"spring.config.activate.onCloudPlatform: heroku":  true,
		"spring.profiles: dev":                            true,
		"spring.profiles[0]: dev":                         true,
		"spring: {profiles: {include: []}}":               false,
		"spring.config.activate.on-profile-name: dev":     false,
		"spring.config.activate: {on-profile: {a: dev}}":  false,
		"Spring.config.activate.on-profile: dev":          false,
		"other: {spring.config.activate.on-profile: dev}": false,
	} {
		file := document.Part{Key: "application.yml", Value: []byte("a: 1\n---\n" + field + "\nsecond: 1\n")}
		options := document.FileOptions{Profile: "prod"}
		rendered, err := new(document.Workspace).RenderFile([]document.Part{file}, options)
		// A render refuses a condition on the platform, which it doesn't know.
		isSkipped := !strings.Contains(string(rendered.Bytes), "second")
		if isSkipped != wantCondition || (err != nil && !strings.Contains(field, "Platform")) {
			t.Errorf("RenderFile with %q = %q, %v; want the document skipped: %t", field, rendered.Bytes, err, wantCondition)
		}
		// With two unconditional documents, a patch can't choose one.
		patched, err := filepatch.Apply(file, []byte(`{"b":2}`))
		isInFirst := err == nil && strings.HasPrefix(string(patched.Value), "a: 1\nb: 2\n---\n")
		if isInFirst != wantCondition {
			t.Errorf("Apply with %q = %q, %v; want b in the first document: %t", field, patched.Value, err, wantCondition)
		}
	}
}
