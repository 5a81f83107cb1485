package httpapi_test

import (
	"io"
	"net/http"
	"testing"
	"time"
)

func TestSheddingClosesSlowReadersBeforeOthers(t *testing.T) {
	large := make([]byte, 64<<20)
	address, bounds := boundedServer(t,
		http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Write(large) }), 12)
	idle := []client{dial(t, address), dial(t, address), dial(t, address), dial(t, address)}
	slow := dial(t, address)
	slow.sendText(t, aGet)
	for deadline := time.Now().Add(time.Minute); bounds.KernelBytes() == 0 ||
		bounds.ShedSlow() == 0; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the slow reader was not found")
		}
	}
	if n, err := io.Copy(io.Discard, slow.Reader); err == nil || isTimeout(err) {
		t.Errorf("the slow reader got %d bytes and %v, want a reset", n, err)
	}
	if open, _ := bounds.Open(); open != len(idle) {
		t.Errorf("%d connections are open, want the %d idle ones", open, len(idle))
	}
	if first, second := bounds.ShedAny(), bounds.ShedAny(); first != 1 || second != 0 {
		t.Errorf("ShedAny closed %d and then %d, want 1 and 0", first, second)
	}
	idle[0].isClosed(t)
}
