package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/document/textfile"
	"github.com/conclave-dev/conclave/internal/exchange"
	"github.com/conclave-dev/conclave/pkg/client"
)

// txnParser reads a transaction item by item, so that an error can name a line.
type txnParser struct {
	decoder *json.Decoder
	// offset is the position just before the current item.
	offset int64
}

// parseTxn reads a transaction file. It refuses unknown and repeated fields.
func parseTxn(in command.Input) (*client.Txn, error) {
	text, err := textfile.DecodeJSON(in.Name, in.Data)
	if err != nil {
		return nil, err
	}
	p := &txnParser{decoder: json.NewDecoder(bytes.NewReader(text))}
	p.decoder.DisallowUnknownFields()
	txn := new(client.Txn)
	if err := p.readObject(txn); err != nil {
		// The failed item starts after the separators at p.offset.
		rest := bytes.TrimLeft(text[p.offset:], ", \t\r\n")
		itemStart := len(text) - len(rest)
		return nil, &textfile.Error{Name: in.Name, Line: textfile.Line(text, itemStart), Cause: err.Error()}
	}
	for _, branch := range [][]client.Operation{txn.Then, txn.Else} {
		for i := range branch {
			branch[i].Op = command.NormalizeWord(branch[i].Op)
		}
	}
	return txn, nil
}

// readObject reads the top level. The text is valid JSON, so token errors need no check.
func (p *txnParser) readObject(txn *client.Txn) (err error) {
	if open, _ := p.decoder.Token(); open != json.Delim('{') {
		return errors.New(`a transaction is a JSON object with the fields "if", "then" and "else"`)
	}
	seen := map[string]bool{}
	for p.decoder.More() {
		p.offset = p.decoder.InputOffset()
		token, _ := p.decoder.Token()
		name := command.NormalizeWord(fmt.Sprint(token))
		switch {
		case seen[name]:
			err = fmt.Errorf("field %q appears twice; merge the two lists", name)
		case name == "if":
			txn.If, err = readTxnList(p, name, func(client.Condition) error { return nil })
		case name == "then":
			txn.Then, err = readTxnList(p, name, requireValue)
		case name == "else":
			txn.Else, err = readTxnList(p, name, requireValue)
		default:
			err = fmt.Errorf(`unknown field %q: expected "if", "then" or "else"; the namespace is an argument`, token)
		}
		if err != nil {
			return err
		}
		seen[name] = true
	}
	return nil
}

// requireValue rejects a put without a value, which would write an empty one. Operation's own decoder checks
// this only if "put" is in lower case.
func requireValue(o client.Operation) error {
	if command.NormalizeWord(o.Op) == client.OpPut && o.Value == nil {
		return fmt.Errorf(`the put of key %q has no value; add "text" or "base64"`, o.Key)
	}
	return nil
}

// readTxnList reads the array in the named field.
func readTxnList[T any](p *txnParser, name string, check func(T) error) (list []T, err error) {
	if open, err := p.decoder.Token(); open == nil && err == nil {
		return nil, nil // null
	} else if open != json.Delim('[') {
		return nil, fmt.Errorf("field %q must be an array; put its items in [ ]", name)
	}
	for p.decoder.More() {
		p.offset = p.decoder.InputOffset()
		var item T
		if err = p.decoder.Decode(&item); err == nil {
			err = check(item)
		}
		if err != nil {
			return nil, fmt.Errorf("item %d of %q: %w", len(list)+1, name, exchange.RedactJSONError(err))
		}
		list = append(list, item)
	}
	_, err = p.decoder.Token()
	return list, err
}
