package configchannel

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/controller/configchannel/decision"
)

// A check is a PromQL query that must return 1 for a rollout to go on, and returns 0 for a failure. Its
// placeholder $readers stands for the names of the readers (such as pods) under test.

const (
	maxQueryBytes = 256 << 10
	maxReplyBytes = 1 << 20
)

// PrometheusOptions come from the operator's flags, so no resource chooses an address or a credential.
type PrometheusOptions struct {
	// URL is empty if there is no Prometheus.
	URL string
	// SecretDir holds the files of the Secret with the credentials. It may be empty.
	SecretDir string
}

// prometheus is the one server that checks query.
type prometheus struct{ queryURL, secretDir string }

// newPrometheus returns nil for an empty URL.
func newPrometheus(o PrometheusOptions) *prometheus {
	if o.URL == "" {
		return nil
	}
	return &prometheus{queryURL: strings.TrimSuffix(o.URL, "/") + "/api/v1/query", secretDir: o.SecretDir}
}

// prepare adds the credentials to a request, and returns its client. It reads the Secret each time,
// and so follows a rotation. The client follows no redirect, which would carry the headers elsewhere.
func (p *prometheus) prepare(request *http.Request) (*http.Client, error) {
	client := &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	if p.secretDir == "" {
		return client, nil
	}
	s, err := readSecret(p.secretDir)
	if err != nil {
		return nil, err
	}
	s.authorize(request)
	client.Transport, err = s.transport()
	return client, err
}

// expandReaders replaces $readers by a regular expression that matches exactly these names, such as
// (web-1|db[.]eu). It has no backslash or quote, so it means the same in each kind of PromQL string.
func expandReaders(query string, readers []string) string {
	if len(readers) == 0 {
		readers = []string{"none"} // An empty expression would match every series without the label.
	}
	var names []string
	for _, name := range readers {
		var quoted strings.Builder
		for _, c := range name {
			switch {
			case (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || strings.ContainsRune("_-:@/", c):
				quoted.WriteRune(c)
			case c == '.':
				quoted.WriteString("[.]")
			default: // The store accepts no reader name with such a character.
				quoted.WriteString("[^[:alnum:]]")
			}
		}
		names = append(names, quoted.String())
	}
	return strings.ReplaceAll(query, "$readers", "("+strings.Join(names, "|")+")")
}

// runQuery runs an instant query about readers at the given time, or now if that is zero. The result's Problem
// names no label, value or address, because users who can read a ConfigChannel may have no access to Prometheus.
func (p *prometheus) runQuery(ctx context.Context, query string, readers []string, at time.Time) decision.QueryResult {
	query = expandReaders(query, readers)
	if len(query) > maxQueryBytes {
		return decision.QueryResult{Problem: "the query exceeds 256 KiB with the readers' names; use $readers less often"}
	}
	// Thanos would otherwise answer from the stores that it reaches. Prometheus ignores the parameter.
	form := url.Values{"query": {query}, "partial_response": {"false"}}
	if !at.IsZero() {
		form.Set("time", at.UTC().Format(time.RFC3339Nano))
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, p.queryURL, strings.NewReader(form.Encode()))
	if err != nil {
		return decision.QueryResult{Problem: "the chart value prometheus.url is not a URL"}
	}
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	client, err := p.prepare(request)
	if err != nil {
		return decision.QueryResult{Problem: "the Secret of the chart value prometheus.secretName " + err.Error()}
	}
	response, err := client.Do(request)
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted {
		return decision.QueryResult{Problem: "the certificate of Prometheus has an unknown CA or another name, or has expired; check ca.crt in the Secret of the chart value prometheus.secretName"}
	}
	if err != nil {
		return decision.QueryResult{
			Problem: "Prometheus didn't answer (" + causeOf(err) + "); check the chart value prometheus.url",
		}
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxReplyBytes+1))
	switch {
	case err != nil:
		return decision.QueryResult{Problem: "the response of Prometheus was cut off"}
	case len(body) > maxReplyBytes:
		return decision.QueryResult{Problem: "the answer exceeds 1 MiB; aggregate the series, as with max by (pod)"}
	}
	return parseResponse(response.StatusCode, body, readers)
}

// causeOf returns a network error without addresses.
func causeOf(err error) string {
	if _, ok := errors.AsType[*net.DNSError](err); ok {
		return "its name doesn't resolve"
	}
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	return err.Error()
}

// sample is one series of a query's result: its labels, and a pair of a timestamp and a value as a string.
type sample struct {
	Metric map[string]string
	Value  [2]any
}

// parseResponse converts Prometheus's HTTP response to a query about readers.
func parseResponse(status int, body []byte, readers []string) decision.QueryResult {
	var reply struct {
		Status, ErrorType, Error string
		Warnings                 []string
		IsPartial                bool // VictoriaMetrics sets it.
		Data                     struct {
			ResultType string
			Result     json.RawMessage
		}
	}
	err := json.Unmarshal(body, &reply)
	var samples []sample
	switch {
	case status == http.StatusUnauthorized || status == http.StatusForbidden:
		return decision.QueryResult{
			Problem: fmt.Sprintf("Prometheus denies access with status %d; check the Secret of the chart value prometheus.secretName, or use a signing proxy for Amazon's service", status),
		}
	case reply.ErrorType == "bad_data":
		return decision.QueryResult{Problem: "Prometheus refuses the query: " + reply.Error}
	case reply.ErrorType != "":
		return decision.QueryResult{
			Problem: fmt.Sprintf("Prometheus reports an error of type %.20q; run the query there to see it", reply.ErrorType),
		}
	case err != nil || status != http.StatusOK || reply.Status != "success":
		return decision.QueryResult{
			Problem: fmt.Sprintf("the answer has status %d and is no query result; check the chart value prometheus.url", status),
		}
	case reply.IsPartial:
		return decision.QueryResult{Problem: "Prometheus marks its answer as partial; check that all its storage nodes are up"}
	// Prometheus 2 lists its hints on style among the warnings.
	case slices.ContainsFunc(reply.Warnings, func(text string) bool { return !strings.HasPrefix(text, "PromQL info:") }):
		return decision.QueryResult{Problem: "Prometheus adds a warning, so the answer may be incomplete; run the query there to see it"}
	case reply.Data.ResultType == "vector":
		err = json.Unmarshal(reply.Data.Result, &samples)
	case reply.Data.ResultType == "scalar":
		samples = make([]sample, 1)
		err = json.Unmarshal(reply.Data.Result, &samples[0].Value)
	default:
		return decision.QueryResult{
			Problem: fmt.Sprintf("the query returns a %.20s; it must return an instant vector or a scalar",
				reply.Data.ResultType),
		}
	}
	if err != nil {
		return decision.QueryResult{Problem: "the answer's samples are malformed"}
	}
	return byReader(samples, readers)
}

// byReader lists the readers whose sample is 0 (Failing), and those without a sample (Lacking). A sample belongs
// to the reader that one of its labels names. Any other sample is an aggregate, and the name "" stands for all
// readers together.
func byReader(samples []sample, readers []string) (answer decision.QueryResult) {
	if len(samples) == 0 {
		return decision.QueryResult{Lacking: []string{""}}
	}
	lacking := slices.Clone(readers)
	for _, sample := range samples {
		name := ""
		// If several labels name readers, take the greatest name, so that the map's order doesn't matter.
		for _, value := range sample.Metric {
			if value > name && slices.Contains(readers, value) {
				name = value
			}
		}
		lacking = slices.DeleteFunc(lacking, func(reader string) bool { return reader == name })
		switch sample.Value[1] {
		case "1":
		case "0":
			answer.Failing = append(answer.Failing, name)
		case "NaN":
			return decision.QueryResult{
				BadSample: true,
				Problem:   "the query returned NaN, as a ratio does without traffic; multiply instead, as in errors <= bool 0.01 * requests",
			}
		default:
			return decision.QueryResult{
				BadSample: true,
				Problem:   "the query returned neither 0 nor 1; compare with bool, as in ... < bool 0.1",
			}
		}
	}
	// If no sample names a reader, the query aggregates them, so no single reader counts as lacking.
	if len(lacking) < len(readers) {
		answer.Lacking = lacking
	}
	slices.Sort(answer.Failing)
	answer.Failing = slices.Compact(answer.Failing)
	return answer
}
