package machine_test

import (
	"testing"

	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/config/internal/logcmd"
	"github.com/conclave-dev/conclave/pkg/config/internal/statetest"
)

// An inner wrapper must not replace the author, the exemption or the idempotency key of an outer one.
func TestApplyRejectsMisnestedWrappers(t *testing.T) {
	// This bypasses the checks of a proposer, so that the commands reach Apply.
	wrap := func(kind logcmd.Kind, fields any) []byte {
		command, err := logcmd.Encode(kind, fields, 0)
		if err != nil {
			t.Fatal(err)
		}
		return command
	}
	exempt := func(inner []byte) []byte {
		return wrap(logcmd.KindWithPermit, &logcmd.WithPermit{Author: "admin", Exempt: true, Command: inner})
	}
	stale := func(inner []byte) []byte {
		return wrap(logcmd.KindWithPermit, &logcmd.WithPermit{Author: "user:b", Command: inner})
	}
	reason := func(inner []byte) []byte {
		return wrap(logcmd.KindWithReason, &logcmd.WithReason{Reason: "why", Command: inner})
	}
	// No access document covers this namespace, so any permit passes for the wrapper itself.
	meta := func(inner []byte) []byte {
		return wrap(logcmd.KindWithMeta, &logcmd.WithMeta{Namespace: "open", Command: inner})
	}
	compressed, write := statetest.Compressed, encode(t, put("k", "new"))
	shortFingerprint := wrap(logcmd.KindWithMeta,
		&logcmd.WithMeta{Namespace: "pay", Idempotency: "once", Fingerprint: []byte{1}, Command: write})

	const applied, race, malformed = config.OutcomeApplied, config.OutcomeAccessRace, config.OutcomeMalformed
	for name, c := range map[string]struct {
		command []byte
		want    config.Outcome
	}{
		"all in order":                   {compressed(exempt(reason(meta(write)))), applied},
		"stale permit":                   {compressed(stale(reason(meta(write)))), race},
		"permit in a permit":             {stale(exempt(write)), malformed},
		"permit in a reason":             {reason(exempt(write)), malformed},
		"permit in metadata":             {meta(exempt(write)), malformed},
		"compressed permit in a permit":  {stale(compressed(exempt(write))), malformed},
		"metadata in metadata":           {exempt(meta(meta(write))), malformed},
		"reason in metadata":             {exempt(meta(reason(write))), malformed},
		"recovery in metadata":           {exempt(meta(encode(t, &config.Recover{TimeMicros: 1}))), malformed},
		"settings in metadata":           {exempt(meta(encode(t, &config.PutSettings{}))), malformed},
		"namespace settings in metadata": {exempt(meta(encode(t, quota("pay", 1<<20)))), malformed},
		"nothing in metadata":            {exempt(meta(nil)), malformed},
		"short fingerprint":              {exempt(shortFingerprint), malformed},
	} {
		l := newLog(t)
		before := l.Apply(&config.FirstLevel{Level: config.FeatureLevel}, put("k", "old"), grant("pay", "user:a")).Revision
		got := l.State.Apply(l.Index+1, config.Stamp{}, config.Origin{}, c.command)
		l.State.Publish()
		if changed := l.State.View().Revision != before; got.Outcome != c.want || changed != (c.want == applied) {
			t.Errorf("%s: Apply = %+v after revision %d, want outcome %d", name, got, before, c.want)
		}
	}
}
