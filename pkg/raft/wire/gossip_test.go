package wire_test

import (
	"bytes"
	"errors"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

func TestGossipFitsTheHandshakeAndIsOptionalOnBothSides(t *testing.T) {
	long := strings.Repeat("x", 255)
	hello := wire.Hello{
		MinProtocol: 1,
		MaxProtocol: 2,
		ClusterID:   long,
		Purpose:     3,
		From:        4,
		To:          5,
		Boot:        6,
		Name:        long,
		Address:     long,
	}
	welcome := wire.Welcome{Protocol: 1, Refusal: 2, ClusterID: long, Member: 3, Boot: 4, Name: long}
	sent := wire.Gossip{
		Process:   7,
		HasLeader: true,
		Locations: slices.Repeat([]wire.Location{{Host: long, IP: "10.0.0.1", Version: math.MaxUint64}}, 40),
	}
	var stream bytes.Buffer
	w, r := wire.NewWriter(&stream), wire.NewReader(&stream, wire.MaxHelloBytes)
	if err := errors.Join(w.WriteHelloGossip(&hello, sent), w.WriteWelcomeGossip(&welcome, sent),
		w.WriteHello(&hello), w.WriteWelcome(&welcome)); err != nil {
		t.Fatal(err)
	}
	sent.Locations = sent.Locations[:11]
	for _, want := range []wire.Gossip{sent, {}} {
		f, err := r.Next()
		if err != nil {
			t.Fatal(err)
		}
		if got, err := f.Hello(); err != nil || got != hello {
			t.Errorf("Hello: %v, %v", got, err)
		}
		if got, gossip, err := f.HelloGossip(); err != nil || got != hello || !reflect.DeepEqual(gossip, want) {
			t.Errorf("HelloGossip: %v, %v, %v", got, gossip, err)
		}
		if f, err = r.Next(); err != nil {
			t.Fatal(err)
		}
		if got, err := f.Welcome(); err != nil || got != welcome {
			t.Errorf("Welcome: %v, %v", got, err)
		}
		if got, gossip, err := f.WelcomeGossip(); err != nil || got != welcome || !reflect.DeepEqual(gossip, want) {
			t.Errorf("WelcomeGossip: %v, %v, %v", got, gossip, err)
		}
	}
}
