package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/schemalint"
	"github.com/conclave-dev/conclave/internal/exchange"
	"github.com/conclave-dev/conclave/pkg/client"
)

// checkRender validates the JSON form of a document against --schema. It pins the
// options to the revision or release that it checked, so the command prints that document.
func checkRender(ctx context.Context, env *command.Env, c *client.Client, opts *renderOptions) error {
	if opts.Format == client.FormatTree {
		return errors.New("--schema checks one document, not a tree; name a file with --key, and omit --format")
	}
	schema, err := readRenderSchema(env, opts.schema)
	if err != nil {
		return fmt.Errorf("--schema: %w", err)
	}
	asJSON := opts.RenderOptions
	asJSON.Format, asJSON.Names = client.FormatJSON, ""
	rendered, err := c.Render(ctx, opts.namespace, asJSON)
	if err != nil {
		return err
	}
	warnIfStale(env, opts.ReadOptions)
	// Don't record the staleness of the caller's own read. It gets the same document, so one warning is enough.
	opts.Standing = nil
	opts.RenderOptions = opts.Pin(rendered)
	err = schema.Validate(rendered.Bytes, "application/json")
	failure, ok := errors.AsType[*document.SchemaError](err)
	if !ok {
		return err
	}
	if env.HidesAny() {
		failure = failure.WithoutNames()
	}
	text := "the document doesn't satisfy " + opts.schema + ":"
	for _, v := range failure.Violations {
		text += fmt.Sprintf("\n  %q: %s", v.InstancePointer, v.Message)
	}
	return fmt.Errorf("%s\nfind the key of each field with: %s render --explain", text, env.ProgramName())
}

func readRenderSchema(env *command.Env, name string) (*document.Schema, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	text, err := exchange.ReadValue(file, name)
	if err != nil {
		return nil, err
	}
	text, err = exchange.SchemaAsJSON(name, text)
	if err != nil {
		return nil, err
	}
	// The schema isn't stored, so its indentation needn't count against the size limit.
	var compact bytes.Buffer
	if err := json.Compact(&compact, text); err != nil {
		return nil, err
	}
	schema, err := document.CompileSchema(compact.Bytes())
	if err != nil {
		return nil, err
	}
	for _, warning := range schemalint.Warnings(text) {
		env.Warnf("%s: %s", name, warning)
	}
	return schema, nil
}
