package client

import (
	"encoding/json"
	"reflect"
	"testing"
)

const scannedStart = `{"namespace":"pay","key":"a/b","revision":7,"createRevision":3,"version":2,"type":"text/plain"`

// scannedEntries have the form that nodes send.
var scannedEntries = []string{
	scannedStart + `,"text":"a"}`,
	scannedStart + `,"by":"user:ann","text":"a: \"ä\"\n\t\u003c\\"}` + "\n",
	scannedStart + `,"text":""}`,
	scannedStart + `,"base64":"/w=="}`,
}

func TestScanEntryTakesWhatNodesSend(t *testing.T) {
	for _, text := range scannedEntries {
		if scanEntry(text) == nil {
			t.Errorf("scanEntry(%s) = nil, want an entry", text)
		}
	}
}

func FuzzScanEntryAgreesWithJSON(f *testing.F) {
	for _, text := range scannedEntries {
		f.Add(text)
	}
	for _, end := range []string{
		`}`, `,"text":"\ud83d\ude00"}`, `,"text":"\/"}`, `,"text":null}`, `,"text":"a","base64":"YQ=="}`,
		`,"base64":"!"}`, `,"text":"a","new":1}`, ",\"text\":\"\xff\"}", `,"text":"a`,
	} {
		f.Add(scannedStart + end)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got := scanEntry(text)
		if got == nil || !json.Valid([]byte(text)) {
			return // Go has more escapes than JSON, but no node sends them.
		}
		want := new(Entry)
		if err := json.Unmarshal([]byte(text), want); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("scanEntry(%s) = %+v, want %+v, %v", text, got, want, err)
		}
	})
}
