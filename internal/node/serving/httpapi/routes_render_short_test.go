package httpapi_test

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

const (
	shortProd  = "/v1/render/pay?channel=prod"
	prodLayers = "&prefix=base/&overlay=prod/"
)

func (e environments) rollOutNow(channel string) {
	e.ok("admin", forced(rolloutOf(channel, `"start","now":true`)))
}

func (e environments) setProdLayers(list string) {
	e.ok("admin", jsonPut(prodChannel, `{"layers":[`+list+`]}`))
}

func TestShortFormEqualsLongForm(t *testing.T) {
	e := newEnvironments(t)
	for _, query := range []string{"", "&key=k", "&key=k&format=env", "&format=tree", "&explain=1", "&consistency=local"} {
		long := e.ok("b", getOf(shortProd+prodLayers+query))
		long.wantHeader(t, map[string]string{"Conclave-Layers": "", "Conclave-Warning": ""})
		renders := e.handler.Load().Renders
		for _, target := range []string{shortProd + query, shortProd + "&prefix=" + query} {
			short := e.ok("b", getOf(target))
			short.want(t, 200, long.body)
			short.wantHeader(t, map[string]string{
				"ETag": long.header.Get("ETag"), "Conclave-Keys": "1,1", "Conclave-Layers": "base/,prod/",
			})
		}
		unchanged := e.by("b", getOf(shortProd+query, "If-None-Match: "+long.header.Get("ETag")))
		unchanged.want(t, 304, "")
		unchanged.wantHeader(t, map[string]string{"Conclave-Layers": "base/,prod/"})
		if got := e.handler.Load().Renders; got != renders {
			t.Errorf("GET %s: got %d renders in all, want the long form's %d", shortProd+query, got, renders)
		}
	}
	e.refused("b", getOf(shortProd+"&key=missing"), 404, "prod/missing")
	e.refused("b", getOf(shortProd+"&key=k&key=k"), 400, "given twice")
	e.refused("b", getOf(shortProd+"&key="+strings.Repeat("k", 510)), 400, "a key with its layer")
}

func TestShortFormNeedsPermissionsOfLongForm(t *testing.T) {
	e := newEnvironments(t)
	e.editAccess(func(d *access.Document) {
		d.Rules = append(d.Rules,
			access.Rule{Who: []string{"token:c"}, May: []access.Right{access.Read}, Keys: []string{"base/k", "prod/k"}},
			access.Rule{Who: []string{"token:outsider"}, May: []access.Right{access.Read}, Keys: []string{"k"}})
	})
	e.ok("c", getOf(shortProd+"&key=k")).wantText(t, prodSecret)

	varying := regexp.MustCompile(`"requestId":"[^"]*"|"revision":\d+`)
	refusals := []struct {
		who, query string
		status     int
	}{
		{"c", "", 403}, {developer, "", 403}, {developer, "&key=k", 403}, {"unknown", "", 401},
		{"outsider", "&key=k", 404},
	}
	replies := func() (bodies []string) {
		for _, refusal := range refusals {
			got := e.by(refusal.who, getOf(shortProd+refusal.query))
			if got.status != refusal.status || strings.Contains(got.body, "prod/") != (refusal.who == "c") {
				t.Errorf("%+v: got %d %s, want that status and no layer of prod", refusal, got.status, got.body)
			}
			bodies = append(bodies, varying.ReplaceAllString(got.body, ""))
		}
		return bodies
	}
	present := replies()
	e.ok("admin", deleteOf(prodChannel))
	for i, absent := range replies() {
		if absent != present[i] {
			t.Errorf("%+v: got %s with the channel, want the same as without: %s", refusals[i], present[i], absent)
		}
	}
}

func TestShortFormOfSensitiveLayerRefusesInvalidToken(t *testing.T) {
	e := newEnvironments(t)
	e.editAccess(func(d *access.Document) { d.Mode = access.Open })
	e.setAccess("pay", access.Document{Sensitive: []string{"prod/"}})
	e.ok("b", getOf(shortProd+"&key=k")).wantText(t, prodSecret)
	e.ok("unknown", getOf("/v1/render/pay?channel=staging&key=k")).wantText(t, "first")

	// A 404 would hide from the reader that its token is the problem.
	for _, target := range []string{shortProd, shortProd + "&key=k", "/v1/render/pay?channel=missing&key=k"} {
		e.by("unknown", getOf(target)).wantDenial(t, 401, prodSecret)
	}
}

func TestShortFormOnLaggingMember(t *testing.T) {
	e := newEnvironments(t)
	replaceWith := func(source string) {
		view := e.store.Current()
		change := config.SetChannel{Namespace: "pay", Name: "next", Channel: new(*view.Channel("pay", source))}
		if old := view.Channel("pay", "next"); old != nil {
			change.IfRevision = old.Revision
		}
		e.commitUnseen(func() {
			if _, err := e.store.SetChannel(t.Context(), change); err != nil {
				t.Fatal(err)
			}
		})
	}
	replaceWith("staging")
	e.ok(developer, getOf("/v1/render/pay?channel=next")).wantText(t, "first")
	replaceWith("prod")
	e.by(developer, getOf("/v1/render/pay?channel=next")).wantProblem(t, 403, "forbidden")
}

func TestShortFormGetsNewLayersOnlyByRollout(t *testing.T) {
	for name, change := range map[string]struct{ layers, header, value string }{
		"reordered":       {`"prod/","base/"`, "prod/,base/", "shared"},
		"overlay dropped": {`"base/"`, "base/", "shared"},
		"base dropped":    {`"prod/"`, "prod/", prodSecret},
	} {
		t.Run(name, func(t *testing.T) {
			e := newEnvironments(t)
			want := func(header, value string) {
				t.Helper()
				got := e.ok("b", getOf(shortProd))
				got.wantHeader(t, map[string]string{"Conclave-Layers": header})
				got.wantText(t, value)
			}
			e.setProdLayers(change.layers)
			want("base/,prod/", prodSecret)
			e.ok("admin", forced(rolloutOf("prod", `"start"`))).wantText(t, `"state":"running"`)
			want("base/,prod/", prodSecret)
			e.ok("admin", rolloutOf("prod", `"promote"`))
			want(change.header, change.value)
			e.ok("admin", rolloutOf("prod", `"undo"`))
			want("base/,prod/", prodSecret)
		})
	}
}

func TestShortFormRefusesReleaseWithoutItsLayers(t *testing.T) {
	e := newEnvironments(t)
	e.ok("admin", jsonPut("/v1/releases/pay/whole", "{}"))
	e.ok("admin", jsonPut("/v1/channels/pay/wide", `{"layers":["base/","prod/","staging/"]}`))
	e.rollOutNow("wide")
	for release, says := range map[string]string{"whole": "records no layers", e.stable("wide"): "records other layers"} {
		e.ok("admin", forced(rolloutOf("prod", `"start","now":true,"release":"`+release+`"`)))
		e.refused("b", getOf(shortProd), 409, says)
		e.refused(developer, getOf(shortProd), 403, "lacks read")
		e.ok("b", getOf(shortProd+prodLayers)).wantText(t, prodSecret)
		e.rollOutNow("prod")
		e.ok("b", getOf(shortProd)).wantText(t, prodSecret)
	}

	layers := `"base/"`
	for i := range 9 {
		layers += fmt.Sprintf(`,"%d/"`, i)
	}
	e.ok("admin", jsonPut("/v1/channels/pay/many", `{"layers":[`+layers+`]}`))
	e.refused("admin", getOf("/v1/render/pay?channel=many"), 404, "has none yet")
	e.rollOutNow("many")
	e.refused("admin", getOf("/v1/render/pay?channel=many"), 409, "at most 9")
}

func TestShortFormOfChannelWithoutLayers(t *testing.T) {
	e := newEnvironments(t)
	for name, prefix := range map[string]string{"all": "", "folder": "staging/"} {
		e.ok("admin", jsonPut("/v1/channels/pay/"+name, `{"prefix":"`+prefix+`"}`))
		e.rollOutNow(name)
	}
	whole := e.ok("admin", getOf("/v1/render/pay?channel=all"))
	whole.want(t, 200, e.ok("admin", getOf("/v1/render/pay")).body)
	whole.wantHeader(t, map[string]string{"Conclave-Layers": ""})
	e.ok(developer, getOf("/v1/render/pay?channel=all&key=staging/k")).wantText(t, "first")
	e.refused(developer, getOf("/v1/render/pay?channel=all"), 403, "lacks read")
	e.refused(developer, getOf("/v1/render/pay?channel=folder"), 404, "--prefix staging/")
}

func TestShortFormLongPoll(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		e := newEnvironments(t)
		pollDuring := func(change func()) reply {
			tag := "If-None-Match: " + e.ok("b", getOf(shortProd)).header.Get("ETag")
			replies := make(chan reply)
			go func() { replies <- e.by("b", getOf(shortProd+"&wait=20s", tag)) }()
			synctest.Wait()
			change()
			return <-replies
		}
		pollDuring(func() { e.setProdLayers(`"prod/","base/"`) }).want(t, 304, "")
		pollDuring(func() { e.rollOutNow("prod") }).wantText(t, "shared")
		revoke := func(d *access.Document) { d.Rules = d.Rules[:2] }
		pollDuring(func() { e.editAccess(revoke) }).wantProblem(t, 403, "forbidden")
	})
}

func TestShortFormReaderGroups(t *testing.T) {
	e := newEnvironments(t)
	table := e.keepReaders()
	report := func() {
		e.ok("b", getOf(shortProd, "Conclave-Reader: short"))
		e.ok("b", getOf(shortProd+prodLayers, "Conclave-Reader: long"))
	}
	report()
	readers := table.Channel("pay", "prod")
	if len(readers.Rows) != 2 || len(readers.Requests()) != 1 {
		t.Fatalf("got the readers %+v, want two with one request", readers.Rows)
	}

	// Another order changes only the short form's document.
	e.setProdLayers(`"prod/","base/"`)
	e.ok("admin", forced(rolloutOf("prod", `"start"`)))
	report()
	readers = table.Channel("pay", "prod")
	readers.SeparateShortForm()
	view := e.store.Current()
	for _, row := range readers.Rows {
		want := map[string]rollout.Effect{"short": rollout.Changed, "long": rollout.Unchanged}[row.Name]
		if got, err := e.handler.Compare(t.Context(), view, view.Channel("pay", "prod"), row.Request); got != want {
			t.Errorf("Compare for reader %s: got %v, %v, want %v", row.Name, got, err, want)
		}
	}

	for _, action := range []string{`"promote"`, `"undo"`} {
		e.ok("admin", rolloutOf("prod", action))
		report()
		if rows := table.Channel("pay", "prod").Rows; len(rows) != 2 {
			t.Errorf("after %s: got the readers %+v, want one row for each of the two", action, rows)
		}
	}
}

func TestShortFormComparesDroppedLayer(t *testing.T) {
	e := newEnvironments(t)
	table := e.keepReaders()
	earlier := e.stable("prod")
	e.set("base/other", "new")
	e.rollOutNow("prod")
	e.setProdLayers(`"prod/"`)
	e.ok("admin", rolloutOf("prod", `"start","release":"`+earlier+`"`))
	e.ok("b", getOf(shortProd, "Conclave-Reader: short"))
	view := e.store.Current()
	request := table.Channel("pay", "prod").Rows[0].Request
	if got, err := e.handler.Compare(t.Context(), view, view.Channel("pay", "prod"), request); got != rollout.Changed {
		t.Errorf("Compare(%+v): got %v, %v, want %v", request, got, err, rollout.Changed)
	}
}

func TestLongFormWarnsOfOtherLayers(t *testing.T) {
	e := newEnvironments(t)
	for _, key := range []string{"base/web/k", "prod/web/k", "base/alone", "base/eu/k"} {
		e.set(key, key)
	}
	e.rollOutNow("prod")
	const differs = `this render differs from channel prod, because it omits or reorders the layers `
	const useShortForm = differs + `["base/" "prod/"]; name only the channel`
	for i, c := range []struct{ who, query, want string }{
		{"b", "&prefix=base/", useShortForm},
		{"b", "&prefix=base/&key=k", useShortForm},
		{"b", "&prefix=prod/", useShortForm},
		{"b", "&prefix=prod/&overlay=base/&key=k", useShortForm},
		{"b", "&prefix=base/web/", differs + `["base/web/" "prod/web/"]; name them all`},
		{"b", "&prefix=base/&overlay=base/eu/&key=k", differs + `["base/" "base/eu/" "prod/"]`},
		{"b", "&prefix=base/web/&overlay=prod/web/", ""},
		{"b", "&prefix=base/&key=alone", ""},
		{"b", prodLayers, ""},
		{"b", "", ""},
		// The developer must not learn which files prod overrides.
		{developer, "&prefix=base/&key=k", "this render omits layers of channel prod that the caller may not read"},
		{developer, "&prefix=base/&key=alone", "this render omits layers of channel prod that the caller may not read"},
	} {
		check := func(where, got string) {
			if !strings.HasPrefix(got, c.want) || (got == "") != (c.want == "") {
				t.Errorf("%s of %s by %s: got the warning %q, want %q", where, c.query, c.who, got, c.want)
			}
		}
		name := fmt.Sprint("pod-", i)
		full := e.ok(c.who, getOf(shortProd+c.query, "Conclave-Reader: "+name))
		check("200", full.header.Get("Conclave-Warning"))
		if code := full.header.Get("Conclave-Warning-Code"); (code == "layers") != (c.want != "") {
			t.Errorf("%s by %s: Conclave-Warning-Code = %q, want layers exactly with a warning", c.query, c.who, code)
		}
		unchanged := e.by(c.who, getOf(shortProd+c.query, "If-None-Match: "+full.header.Get("ETag")))
		check("304", unchanged.header.Get("Conclave-Warning"))

		var page struct {
			Readers []struct{ Name, Warning string }
		}
		if err := json.Unmarshal([]byte(e.ok("admin", getOf("/v1/readers/pay")).body), &page); err != nil {
			t.Fatal(err)
		}
		listed := map[string]string{}
		for _, reader := range page.Readers {
			listed[reader.Name] = reader.Warning
		}
		if c.who != developer { // The developer's reports don't count in prod.
			check("listing", listed[name])
		}
	}
}
