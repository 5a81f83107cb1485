package client_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/client"
)

const compactPageType = "application/vnd.conclave.page.v1"

// compactPage has a cursor, a prefix and two entries. Nodes send these bytes, so they must stay readable.
const compactPage = "\x03pay" + "\xac\x02" + "\x04next" + "\x01\x03db/" + "\x01" + "\x02" +
	"\x01a\x07\x05\x02\x0atext/plain\x03ann\x02\x00\xff" +
	"\x01b\x08\x08\x01\x0atext/plain\x00\x00"

func listCompact(t *testing.T, body []byte) (*client.Page, error) {
	return oneShotClient(t, compactPageType, body).List(t.Context(), "pay", client.ListOptions{})
}

func TestListDecodesACompactPage(t *testing.T) {
	want := &client.Page{Revision: 300, Next: "next", Prefixes: []string{"db/"}, Entries: []client.Entry{
		{
			Namespace: "pay", Key: "a", Revision: 7, CreateRevision: 5, Version: 2, Type: "text/plain", Author: "ann",
			Value: []byte{0, 0xff},
		},
		{Namespace: "pay", Key: "b", Revision: 8, CreateRevision: 8, Version: 1, Type: "text/plain", Value: []byte{}},
	}}
	if got, err := listCompact(t, []byte(compactPage)); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("List = %+v, %v; want %+v", got, err, want)
	}
}

func TestListRefusesACorruptCompactPage(t *testing.T) {
	const hugeNumber = "\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"
	bodies := []string{
		compactPage + "\x00",
		hugeNumber,
		"\x03pay\x01\x00" + hugeNumber,
		"\x03pay\x01\x00\x00\x01" + hugeNumber,
		"\x03pay\xff" + hugeNumber,
	}
	for length := range len(compactPage) {
		bodies = append(bodies, compactPage[:length])
	}
	for _, body := range bodies {
		if got, err := listCompact(t, []byte(body)); err == nil || !strings.Contains(err.Error(), "truncated or corrupt") {
			t.Errorf("List of %q = %+v, %v; want an error that calls the page corrupt", body, got, err)
		}
	}
}

// FuzzCompactPage checks that a decoded page holds no more than its body did, and that it has exactly one end.
func FuzzCompactPage(f *testing.F) {
	f.Add([]byte(compactPage))
	f.Add([]byte("\x03pay\x01\x00\x00\x00\x01\x01a\x01\x01\x01\x00\x00"))
	f.Fuzz(func(t *testing.T, body []byte) {
		page, err := listCompact(t, body)
		if err != nil {
			return
		}
		size := len(page.Next)
		for _, prefix := range page.Prefixes {
			size += 1 + len(prefix)
		}
		for _, e := range page.Entries {
			size += 6 + len(e.Key) + len(e.Type) + len(e.Author) + len(e.Value)
		}
		if size > len(body) {
			t.Errorf("List of %q holds %d bytes, want at most %d", body, size, len(body))
		}
		if _, err := listCompact(t, body[:len(body)-1]); err == nil {
			t.Errorf("List of %q without its last byte succeeded, want an error", body)
		}
	})
}
