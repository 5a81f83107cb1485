package client

import (
	"context"
	"net/http"
)

// WarningCode identifies a kind of warning for programs. Most warnings have no code, and later versions may add more.
type WarningCode string

const (
	// WarningManaged means that a ConfigSet manages a written key, and will revert the write.
	WarningManaged WarningCode = "managed"
	// WarningShrunk means that a written file loses most of its fields. It needs WarningOptions.Fields.
	WarningShrunk WarningCode = "shrunk"
	// WarningLayers means that a render omits or reorders layers of its channel. It is the render's first warning.
	WarningLayers WarningCode = "layers"
)

// warningCodes returns the codes of a response's warnings.
func warningCodes(header http.Header) (codes []WarningCode) {
	for _, code := range header["Conclave-Warning-Code"] {
		codes = append(codes, WarningCode(code))
	}
	return codes
}

// WarningOptions choose the warnings of writes and dry runs.
type WarningOptions struct {
	// Fields asks for the field warnings: a field changes its kind, an overlay still sets a field that has left its
	// base, or a file loses most of its fields. Check returns them as findings of the kind field. A write may take up
	// to 0.5 s longer.
	Fields bool
	// Strict adds a warning if the node skips a part of that check, as for a large file.
	Strict bool
	// OnWarning, if not nil, gets the Conclave-Warning headers instead of Options.OnWarning.
	OnWarning func(warning string)
}

type warningsKey struct{}

// WithWarnings returns a context whose writes and dry runs use these options.
func WithWarnings(ctx context.Context, o WarningOptions) context.Context {
	return context.WithValue(ctx, warningsKey{}, o)
}

// addWarningOptions applies the context's options to a write or a dry run.
func (c *call) addWarningOptions(ctx context.Context) {
	if c.method == http.MethodGet || c.method == http.MethodHead {
		return
	}
	c.warnings, _ = ctx.Value(warningsKey{}).(WarningOptions)
}

// preference returns the value of Prefer for the options, or "".
func (o WarningOptions) preference() string {
	switch {
	case !o.Fields:
		return ""
	case o.Strict:
		return "field-warnings=strict"
	}
	return "field-warnings"
}
