package command

import (
	"bytes"
	"errors"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/spf13/cobra"
)

// RevealFlag adds --reveal. It is for commands, such as list and diff, that print values that the user didn't
// name.
func RevealFlag(env *Env, cmd *cobra.Command) {
	cmd.Flags().BoolVar(&env.Reveal, "reveal", false, "show values under sensitive prefixes")
}

// Hides reports whether the output must omit a key's value. It learns the sensitive prefixes from responses, so
// call it after the request that read the key. Encode and DiffPrinter call it themselves.
func (env *Env) Hides(key string) bool { return !env.Reveal && env.Sensitive.Covers("", key) }

// HidesAny is Hides for a document that was rendered from many keys.
func (env *Env) HidesAny() bool { return !env.Reveal && env.Sensitive.Any() }

// maskJSON removes the values of sensitive keys: {"key":"secrets/db","text":"x"} becomes
// {"key":"secrets/db","hidden":true}. It replaces "text" and "base64" in such an object, and in the objects
// inside it. The key must precede the value.
func (env *Env) maskJSON(document []byte) ([]byte, error) {
	if !env.HidesAny() {
		return document, nil
	}
	var masked bytes.Buffer
	in := jsontext.NewDecoder(bytes.NewReader(document))
	out := jsontext.NewEncoder(&masked, jsontext.PreserveRawStrings(true))
	err := env.maskValue(in, out, false)
	return bytes.TrimSuffix(masked.Bytes(), []byte("\n")), err
}

// maskValue copies one JSON value. hidden is set inside an object with a sensitive key.
func (env *Env) maskValue(in *jsontext.Decoder, out *jsontext.Encoder, hidden bool) error {
	kind := in.PeekKind()
	if _, err := copyToken(in, out); err != nil {
		return err
	}
	if kind != '{' && kind != '[' {
		return nil // A scalar is a single token.
	}
	for next := in.PeekKind(); next != '}' && next != ']'; next = in.PeekKind() {
		var err error
		if kind == '{' {
			hidden, err = env.maskMember(in, out, hidden)
		} else {
			err = env.maskValue(in, out, hidden)
		}
		if err != nil {
			return err
		}
	}
	_, err := copyToken(in, out)
	return err
}

// maskMember copies one member of an object, and reports whether the next ones are hidden.
func (env *Env) maskMember(in *jsontext.Decoder, out *jsontext.Encoder, hidden bool) (bool, error) {
	token, err := in.ReadToken()
	if err != nil {
		return hidden, err
	}
	name := token.String()
	if hidden && (name == "text" || name == "base64") {
		return hidden, errors.Join(in.SkipValue(), out.WriteToken(jsontext.String("hidden")), out.WriteToken(jsontext.True))
	}
	if err := out.WriteToken(token); err != nil {
		return hidden, err
	}
	if name != "key" || in.PeekKind() != '"' {
		return hidden, env.maskValue(in, out, hidden)
	}
	key, err := copyToken(in, out)
	if err != nil {
		return hidden, err
	}
	return hidden || env.Hides(key.String()), nil
}

func copyToken(in *jsontext.Decoder, out *jsontext.Encoder) (jsontext.Token, error) {
	token, err := in.ReadToken()
	if err != nil {
		return token, err
	}
	return token, out.WriteToken(token)
}
