package revert_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/document"
)

// lines turns each | into a line break, and ends the text with one.
func lines(text string) string { return strings.ReplaceAll(text, "|", "\n") + "\n" }

func revertLines(key, before, after, current string) (string, error) {
	part := func(text string) document.Part { return document.Part{Key: key, Value: []byte(lines(text))} }
	result, err := new(document.Workspace).MergeRevert(part(before), part(after), part(current))
	return string(result.Value), err
}

func TestARevertFindsItsChangeAfterLaterOnes(t *testing.T) {
	const profile = "spring.config.activate.on-profile: "
	for _, c := range []struct{ name, key, before, after, current, want string }{
		{"sorted list", "a.yaml",
			"- name: s|  on: false|- name: p|  on: true", "- name: s|  on: true|- name: p|  on: true",
			"- name: p|  on: true|- name: s|  on: true", "- name: p|  on: true|- name: s|  on: false"},
		{"sorted tables without names", "a.toml",
			"[[db]]|host = 'z'|pool = 1|[[db]]|host = 'a'|pool = 2", "[[db]]|host = 'z'|pool = 2|[[db]]|host = 'a'|pool = 2",
			"[[db]]|host = 'a'|pool = 2|[[db]]|host = 'z'|pool = 2", "[[db]]|host = 'a'|pool = 2|[[db]]|host = 'z'|pool = 1"},
		{"swapped documents", "a.yaml",
			profile + "dev|n: 1|---|" + profile + "prod|n: 2", profile + "dev|n: 2|---|" + profile + "prod|n: 2",
			profile + "prod|n: 2|---|" + profile + "dev|n: 2|m: 0", profile + "prod|n: 2|---|" + profile + "dev|n: 1|m: 0"},
		{"added document", "a.yaml", "a: 1|b: 1", "a: 2|b: 1", "a: 2|b: x|---|" + profile + "dev",
			"a: 1|b: x|---|" + profile + "dev"},
		{"grown list", "a.yaml", "- a|- c", "- a|- b|- c", "- a|- b|- c|- d", "- a|- c|- d"},
		{"shrunk list on one line", "a.json", `["a","b","c"]`, `["a","b","x"]`, `["b","x"]`, `["b","c"]`},
		{"pair of numbers", "a.yaml", "size: [640, 480]", "size: [640, 600]", "size: [800, 600]", "size: [800, 480]"},
		{"equal items behind their flags", "a.yaml", "[-x, 1, -y, 2]", "[-x, 2, -y, 2]",
			"[-x, 2, -y, 2, -z]", "[-x, 1, -y, 2, -z]"},
		{"the revision's own sort", "a.yaml", "- c|- a|- b", "- a|- b|- c", "- a|- n|- b|- c", "- c|- a|- n|- b"},
		{"item that lost a field", "a.yaml", "- {a: x, b: y, c: z, n: 1}", "- {a: x, b: y, c: z, n: 2}",
			"- {a: x, b: y, n: 2}", "- {a: x, b: y, n: 1}"},
		{"text of several lines", "a.yaml", "s: >|  a||  b||  c", "s: >|  A||  b||  c",
			"s: >|  A||  b||  C", "s: >|  a||  b||  C"},
		{"numbered list that grew", "a.properties", "h[0]=a|h[1]=b", "h[0]=x|h[1]=b",
			"h[0]=x|h[1]=b|h[2]=c", "h[0]=a|h[1]=b|h[2]=c"},
		{"numbers that are names", "a.env", "E_404=a|E_500=b", "E_404=b|E_500=b", "E_404=b|E_500=c", "E_404=a|E_500=c"},
		{"anchor that gained a user", "a.yaml",
			"d: &d {n: 1}|a: *d", "d: &d {n: 2}|a: *d", "d: &d {n: 2}|a: *d|b: {<<: *d, m: 0}",
			"d: &d {n: 1}|a: *d|b: {<<: *d, m: 0}"},
		{"anchor that lost a user", "a.yaml", "d: &d {n: 1}|a: *d|b: *d", "d: &d {n: 2}|a: *d|b: *d",
			"d: &d {n: 2}|a: *d", "d: &d {n: 1}|a: *d"},
		{"user of an anchor that changed", "a.yaml", "d: &d {n: 1}|m: 0", "d: &d {n: 1}|m: 0|a: *d",
			"d: &d {n: 2}|m: 0|a: *d", "d: &d {n: 2}|m: 0"},
		{"block that repeats the line above it", "nginx.conf",
			"w 1;|a {|pass;|}|}", "w 1;|a {|size;|pass;|}|}", "w 2;|a {|size;|pass;|}|b {|pass;|hide;|}|}",
			"w 2;|a {|pass;|}|b {|pass;|hide;|}|}"},
		{"template", "a.yaml", "a: 1|{{- end }}|b: 1", "a: 2|{{- end }}|b: 1",
			"a: 2|{{- end }}|b: 2", "a: 1|{{- end }}|b: 2"},
		{"revision that broke the file", "a.toml", "a = 1|m = 0|b = 1",
			"a = |m = 0|b = 1", "a = |m = 0|b = 2", "a = 1|m = 0|b = 2"},
		{"file that broke later", "a.yaml", "a: 1|m: 0|b: 1", "a: 2|m: 0|b: 1", "a: 2|m: 0|b: [", "a: 1|m: 0|b: ["},
	} {
		got, err := revertLines(c.key, c.before, c.after, c.current)
		if err != nil || got != lines(c.want) {
			t.Errorf("%s: got %q, %v; want %q", c.name, got, err, lines(c.want))
		}
	}
}

func TestRevertErrorLocatesConflict(t *testing.T) {
	block := func(name, value string) string {
		return "location " + name + " {|  gzip on;|  auth " + value + ";|  log on;|}"
	}
	for _, c := range []struct{ name, key, before, after, current, want string }{
		{"same field", "a.yaml", "l: [{name: a, n: 1}]", "l: [{name: a, n: 2}]",
			"l: [{name: b}, {name: a, n: 3}]", `the field "l[1].n" changed again`},
		{"replaced item", "a.yaml", "l: [{host: a, n: 1}]", "l: [{host: a, n: 2}]",
			"l: [{host: b, n: 2}]", `unclear which item of the field "l"`},
		{"removed item", "a.yaml", "l: [{id: a, n: 1}, {id: b}]", "l: [{id: a, n: 2}, {id: b}]",
			"l: [{id: b}]", `an item of the field "l" that was removed`},
		{"equal items", "a.yaml", "l: [-x, 1, -y, 2]", "l: [-x, 2, -y, 2]",
			"l: [-y, 2, -x, 2]", `unclear which item of the field "l"`},
		{"anchor that a later item uses", "a.yaml", "d: &d 1|l: [a]", "d: &d 2|l: [a]",
			"d: &d 2|l: [a, {id: b, n: *d}]", "only the revision's fields"},
		{"alias that became its value", "a.yaml", "d: &d 1|a: *d", "d: &d 2|a: *d",
			"d: &d 2|a: 2", "only the revision's fields"},
		{"anchor that a later field needs", "a.yaml", "m: 0", "d: &d 1|m: 0",
			"d: &d 1|m: 0|a: *d", "only the revision's fields"},
		{"file of SOPS", "a.env", "A=1|B=1|sops_mac=x", "A=2|B=1|sops_mac=y",
			"A=2|B=2|sops_mac=z", `"sops_mac" changed again`},
		{"two sorts", "a.yaml", "l: [a, b, c]", "l: [c, b, a]", "l: [b, c, a]", `the order of the field "l"`},
		{"renumbered variables", "a.env",
			"F_0_ID=s|F_0_ON=no|F_1_ID=p|F_1_ON=yes", "F_0_ID=s|F_0_ON=yes|F_1_ID=p|F_1_ON=yes",
			"F_0_ID=p|F_0_ON=yes|F_1_ID=s|F_1_ON=yes",
			`the field "F" would need other numbers`},
		{"gap", "a.properties", "h[0]=a", "h[0]=a|h[1]=b", "h[0]=a|h[1]=b|h[2]=c", `the field "h" would need other numbers`},
		{"swapped blocks", "nginx.conf",
			block("/z", "off") + "|" + block("/a", "on"), block("/z", "on") + "|" + block("/a", "on"),
			block("/a", "on") + "|" + block("/z", "on"), "line "},
		{"result that doesn't parse", "a.yaml", "a: [|m: 0|b: 1", "a: 1|m: 0|b: 1",
			"a: 1|m: 0|b: 2", "would break the file's syntax"},
		{"binary value", "a.bin", "a|\x00|b", "A|\x00|b", "A|\x00|B", "binary"},
		{"large value", "a.txt", "a", "b", "b|" + strings.Repeat("x", 256<<10), "256 KiB"},
	} {
		got, err := revertLines(c.key, c.before, c.after, c.current)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %q, %v; want an error with %q", c.name, got, err, c.want)
		}
	}
}

func TestARevertMergesTheMediaType(t *testing.T) {
	const yaml, plain, latin = "application/yaml", "text/plain", "text/plain; charset=iso-8859-1"
	part := func(mediaType, text string) document.Part {
		return document.Part{Key: "app", MediaType: mediaType, Value: []byte(text)}
	}
	for _, c := range []struct{ before, after, current, want document.Part }{
		{part(yaml, "a: 1\nb: 1"), part(yaml, "a: 2\nb: 1"), part(plain, "a: 2\nb: 2"), part(plain, "a: 1\nb: 2")},
		{part(yaml, "a\n-\nb"), part(plain, "A\n-\nb"), part(plain, "A\n-\nB"), part(yaml, "a\n-\nB")},
		{part(latin, "\xe9\n-\nb"), part(latin, "A\n-\nb"), part(plain, "A\n-\né"), document.Part{}},
	} {
		got, err := new(document.Workspace).MergeRevert(c.before, c.after, c.current)
		if string(got.Value) != string(c.want.Value) || got.MediaType != c.want.MediaType {
			t.Errorf("%q: got %q as %s, %v; want %q as %s",
				c.current.Value, got.Value, got.MediaType, err, c.want.Value, c.want.MediaType)
		}
	}
}

func TestARevertWithoutMemoryDoesNotMergeByLines(t *testing.T) {
	full, asked := errors.New("no memory"), 0
	w := &document.Workspace{Reserve: func(int64) (func(), error) {
		asked++
		if asked == 1 {
			return nil, full
		}
		return func() {}, nil
	}}
	part := func(first, last string) document.Part {
		return document.Part{Key: "a.yaml", Value: []byte(first + strings.Repeat("\n- x", 5000) + "\n" + last)}
	}
	if _, err := w.MergeRevert(part("- a", "- b"), part("- A", "- b"), part("- A", "- B")); !errors.Is(err, full) {
		t.Errorf("got %v, want the error of Reserve", err)
	}
}
