package clientport

import (
	"errors"
	"fmt"
	"net"
	"syscall"
)

// Addresses has the host:port of each port. It is empty for a closed port.
type Addresses struct {
	HTTP  string
	HTTPS string
	Peer  string
	Ops   string
}

// listeners has a nil listener for each closed port.
type listeners struct {
	http  net.Listener
	https net.Listener
	peer  net.Listener
	ops   net.Listener
}

// listen opens every port that has an address. If one fails, it closes the others.
func (p *Ports) listen() error {
	o, all := p.options.Listen, &p.listeners
	for _, port := range []struct {
		flag, address string
		listener      *net.Listener
	}{
		{flag: "http", address: o.HTTP, listener: &all.http},
		{flag: "https", address: o.HTTPS, listener: &all.https},
		{flag: "peer", address: o.Peer, listener: &all.peer},
		{flag: "ops", address: o.Ops, listener: &all.ops},
	} {
		if port.address == "" {
			continue
		}
		l, err := net.Listen("tcp", port.address)
		if err != nil {
			p.Close()
			hint := ""
			if errors.Is(err, syscall.EADDRINUSE) {
				hint = " (stop the process that uses the port, or choose another port)"
			}
			return fmt.Errorf("%s: can't listen at %s: %w%s", port.flag, port.address, errors.Unwrap(err), hint)
		}
		*port.listener = l
	}
	return nil
}

// PeerListener returns the listener for the Raft transport.
func (p *Ports) PeerListener() net.Listener { return p.listeners.peer }

// Addresses returns where the ports listen.
func (p *Ports) Addresses() Addresses {
	all := &p.listeners
	at := func(l net.Listener) string {
		if l == nil {
			return ""
		}
		return l.Addr().String()
	}
	return Addresses{HTTP: at(all.http), HTTPS: at(all.https), Peer: at(all.peer), Ops: at(all.ops)}
}

// Close closes the listeners that their servers haven't closed yet.
func (p *Ports) Close() {
	all := &p.listeners
	for _, l := range []net.Listener{all.http, all.https, all.peer, all.ops} {
		if l != nil {
			_ = l.Close()
		}
	}
}
