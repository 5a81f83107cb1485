//go:build linux

package process

import (
	"encoding/json"
	"net/http"

	"github.com/conclave-dev/conclave/test/e2e/history"
)

// txnStep is an operation of a transaction as it is sent.
type txnStep struct {
	Op   string  `json:"op"`
	Key  string  `json:"key"`
	Text *string `json:"text,omitempty"`
}

// txnBody is a transaction as it is sent.
type txnBody struct {
	Namespace string           `json:"namespace"`
	If        []map[string]any `json:"if"`
	Then      []txnStep        `json:"then"`
	Else      []txnStep        `json:"else,omitempty"`
}

// text returns the body of a request.
func (b *txnBody) text() string {
	text, err := json.Marshal(b)
	if err != nil {
		panic(err) // The test itself is wrong.
	}
	return string(text)
}

// txnRequest returns the request that performs a transaction.
func txnRequest(t *history.Transaction) request {
	body := txnBody{Namespace: namespace, If: []map[string]any{}, Then: txnSteps(t.Then), Else: txnSteps(t.Else)}
	for _, c := range t.If {
		condition := map[string]any{"key": c.Key, "revision": c.Revision}
		if c.Revision == 0 {
			condition = map[string]any{"key": c.Key, "exists": false}
		}
		body.If = append(body.If, condition)
	}
	return request{method: http.MethodPost, txn: true, value: body.text()}
}

func txnSteps(steps []history.Step) []txnStep {
	var sent []txnStep
	for _, s := range steps {
		step := txnStep{Op: string(s.Kind), Key: s.Key}
		if s.Kind == history.Put {
			step.Text = &s.Value
		}
		sent = append(sent, step)
	}
	return sent
}

// setTxnOutcome is setOutcome for a transaction that got status 200. It assumes that the else branch only reads.
func setTxnOutcome(o *history.Operation, a apiResponse) (violation string) {
	var reply struct {
		Succeeded bool
		Revision  uint64
		Results   []struct {
			Op, Key  string
			Revision uint64
			Entry    *struct {
				Text     string
				Revision uint64
			}
		}
	}
	if err := json.Unmarshal([]byte(a.value), &reply); err != nil {
		return "malformed response"
	}
	t := *o.Txn
	t.Succeeded, t.Results = reply.Succeeded, nil
	o.Txn = &t
	if o.Outcome, o.Revision = history.Done, reply.Revision; !t.Succeeded {
		o.Revision, o.StoreRevision = 0, reply.Revision
	}
	if a.revision != reply.Revision || len(reply.Results) != len(t.Branch()) {
		return "wrong revision or number of results"
	}
	for i, step := range t.Branch() {
		r := reply.Results[i]
		var saw history.Observation
		switch {
		case r.Op != string(step.Kind) || r.Key != step.Key:
			return "a result of another operation"
		case step.Kind == history.Put && r.Revision != reply.Revision, step.Kind == history.Delete && r.Revision != 0:
			return "a result of another revision"
		case step.Kind == history.Get && (r.Entry != nil) != (r.Revision != 0),
			r.Entry != nil && r.Entry.Revision != r.Revision:
			return "a result's entry doesn't match its revision"
		case r.Entry != nil:
			saw = history.Observation{Revision: r.Revision, Value: r.Entry.Text}
		}
		t.Results = append(t.Results, saw)
	}
	return ""
}
