package transport_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/transport"
	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

const versionRemedy = "upgrade all members one release at a time"

func TestRefusalOfProtocol1NamesPeerAndRemedy(t *testing.T) {
	b := start(t, newDirectory(), 2, nil)
	h := hello
	h.MinProtocol, h.MaxProtocol = 1, 1
	sendHello(t, b, h)
	eventually(t, "the refusal is logged", func() bool { return b.log.count(versionRemedy) == 1 })
	if b.log.count("speaks versions 1 to 1") != 1 || b.log.count("node-1") == 0 {
		t.Errorf("the log doesn't name node-1 and its versions:\n%s", b.log)
	}
}

func TestDialNeedsACommonProtocol(t *testing.T) {
	for name, test := range map[string]struct {
		answer wire.Welcome
		want   error
		text   string
	}{
		"a peer of 0.12.0 chooses 2":   {wire.Welcome{Protocol: 2}, nil, ""},
		"a peer of protocol 1 refuses": {wire.Welcome{Refusal: wire.RefusedVersion}, transport.ErrVersion, versionRemedy},
		"a peer chooses 1":             {wire.Welcome{Protocol: 1}, transport.ErrVersion, "version 1"},
	} {
		t.Run(name, func(t *testing.T) {
			listener, address := listen(t)
			defer listener.Close()
			test.answer.ClusterID, test.answer.Member, test.answer.Name = "cluster", 2, "node-2"
			answered := make(chan error, 1)
			go func() {
				conn, err := listener.Accept()
				if err == nil {
					defer conn.Close()
					_, err = wire.NewReader(conn, wire.MaxHelloBytes).Next()
					err = errors.Join(err, wire.NewWriter(conn).WriteWelcomeGossip(&test.answer, wire.Gossip{}))
				}
				answered <- err
			}()
			a := start(t, newDirectory(), 1, nil)
			_, err := a.Probe(t.Context(), raft.Member{ID: 2, Name: "node-2", Address: address})
			if !errors.Is(err, test.want) || (err != nil && !strings.Contains(err.Error(), test.text)) {
				t.Errorf("Probe() = %v, want %v with %q", err, test.want, test.text)
			}
			if err := <-answered; err != nil {
				t.Error(err)
			}
		})
	}
}
