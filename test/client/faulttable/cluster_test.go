package faulttable

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"log"
	"net"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
)

const (
	// changeAfter is when the document of a long poll changes.
	changeAfter = 500 * time.Millisecond
	// A node allows a request nodeReadTimeout, and a response nodeWriteTimeout.
	nodeReadTimeout  = 30 * time.Second
	nodeWriteTimeout = time.Minute
	// warmUpNamespace is rendered before a fault, to leave the client with an idle connection.
	warmUpNamespace = "warm"
)

var payload = make([]byte, 2<<20)

// A world is three members, and the network between them and one client.
type world struct {
	cell
	members [3]*member
	// sendBufferBytes is how much of an upload the client's side of a connection takes at once.
	sendBufferBytes int
	latency         time.Duration
	// began is the start of the call.
	began time.Time
	// thaw is closed after the call.
	thaw chan struct{}

	// bytes counts what has crossed a link, and dials the client's dials.
	bytes, dials atomic.Int64
	// copies counts the requests that have reached a handler, and applied the writes that arrived whole.
	copies, applied atomic.Int64
	// appliedLate counts the applied writes that a member first saw when it thawed.
	appliedLate atomic.Int64

	mu    sync.Mutex
	conns []*conn
}

// A member stands in for a node.
type member struct {
	world    *world
	up, down *link
	listener listener
	// failDial, if not nil, returns the failure of each dial.
	failDial func(context.Context) error
	isFrozen atomic.Bool
	// freezeAt, unless 0, is the part of the transfer after which the member freezes. 1 is just before its response.
	freezeAt float64
	// workTime is the time between a whole request and its response.
	workTime time.Duration
}

func (m *member) waitWhileFrozen() {
	if m.isFrozen.Load() {
		<-m.world.thaw
	}
}

func (m *member) freeze() {
	m.isFrozen.Store(true)
	m.waitWhileFrozen()
}

func (m *member) freezesMidway() bool { return m.freezeAt > 0 && m.freezeAt < 1 }

func (m *member) bytesBeforeFreeze() int { return int(m.freezeAt * float64(m.world.call.size)) }

func (m *member) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Conclave-Revision", "7")
	w.Header().Set("ETag", `"7"`)
	if r.URL.Path == "/v1/render/"+warmUpNamespace {
		return
	}
	m.world.copies.Add(1)
	isWrite := r.Method == http.MethodPut
	if isWrite {
		m.receiveValue(r)
	}
	if r.URL.Query().Has("wait") {
		time.Sleep(time.Until(m.world.began.Add(changeAfter)))
	}
	time.Sleep(m.workTime)
	if m.freezeAt == 1 {
		m.freeze()
	}
	if !isWrite {
		m.sendDocument(w, r)
	}
}

// receiveValue reads a write's body. It aborts the handler if the body is incomplete.
func (m *member) receiveValue(r *http.Request) {
	wasFrozen := m.isFrozen.Load()
	var received int64
	if m.freezesMidway() {
		received, _ = io.CopyN(io.Discard, r.Body, int64(m.bytesBeforeFreeze()))
		m.freeze()
	}
	rest, _ := io.Copy(io.Discard, r.Body)
	if received+rest < int64(m.world.call.size) {
		panic(http.ErrAbortHandler)
	}
	m.world.applied.Add(1)
	if wasFrozen {
		m.world.appliedLate.Add(1)
	}
}

type connKey struct{}

func (m *member) sendDocument(w http.ResponseWriter, r *http.Request) {
	connection := r.Context().Value(connKey{}).(net.Conn)
	timeout := time.AfterFunc(nodeWriteTimeout, func() { connection.Close() })
	defer timeout.Stop()
	document := payload[:m.world.call.size]
	if !m.world.call.isChunked {
		w.Header().Set("Content-Length", strconv.Itoa(len(document)))
	}
	if m.freezesMidway() {
		w.Write(document[:m.bytesBeforeFreeze()])
		w.(http.Flusher).Flush()
		m.freeze()
		document = document[m.bytesBeforeFreeze():]
	}
	w.Write(document)
}

// memberAt returns the member that the client's next dial reaches.
func (w *world) memberAt(address string) *member {
	earlierDials := int(w.dials.Add(1) - 1)
	switch w.endpoints {
	case threeEndpoints:
		return w.members[address[0]-'a']
	case unluckyService:
		return w.members[max(earlierDials-1, 0)%len(w.members)]
	default:
		return w.members[earlierDials%len(w.members)]
	}
}

func (w *world) dial(ctx context.Context, _, address string) (net.Conn, error) {
	m := w.memberAt(address)
	time.Sleep(2 * w.latency)
	if m.failDial != nil {
		return nil, m.failDial(ctx)
	}
	sendBufferBytes := w.sendBufferBytes
	if w.protocol == http2 {
		sendBufferBytes = 1 << 30 // HTTP/2 writes under a mutex, so only its own flow control may block it.
	}
	up := newFlow(m.up, sendBufferBytes, w.latency, &w.bytes)
	down := newFlow(m.down, unsentBytes, w.latency, &w.bytes)
	clientEnd := &conn{in: down, out: up}
	memberEnd := &conn{in: up, out: down, reader: m}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.conns = append(w.conns, clientEnd, memberEnd)
	m.listener <- memberEnd
	return clientEnd, nil
}

// certificate serves all members, and is its own CA.
var certificate = func() tls.Certificate {
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		panic(err)
	}
	template := &x509.Certificate{DNSNames: []string{"a", "b", "c"}, NotAfter: time.Unix(1<<32, 0)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		panic(err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: private}
}()

func readCA(string) ([]byte, error) {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate.Certificate[0]}), nil
}

// startWorld starts the members of a cell, without its fault. Call stop at the end.
func startWorld(c cell) *world {
	w := &world{cell: c, sendBufferBytes: unsentBytes, latency: time.Millisecond, thaw: make(chan struct{})}
	for i := range w.members {
		m := &member{world: w, up: new(link), down: new(link), listener: make(listener, 64)}
		w.members[i] = m
		go m.serve()
	}
	return w
}

func (m *member) serve() {
	l := net.Listener(m.listener)
	if m.world.protocol == http1TLS {
		// X25519 alone is the cheapest handshake.
		l = tls.NewListener(l, &tls.Config{
			Certificates: []tls.Certificate{certificate}, CurvePreferences: []tls.CurveID{tls.X25519},
		})
	}
	server := &http.Server{
		Handler:     m,
		Protocols:   m.world.httpProtocols(),
		ReadTimeout: nodeReadTimeout,
		IdleTimeout: time.Hour,
		ErrorLog:    log.New(io.Discard, "", 0),
		ConnContext: func(ctx context.Context, c net.Conn) context.Context { return context.WithValue(ctx, connKey{}, c) },
	}
	server.Serve(l)
}

func (w *world) httpProtocols() *http.Protocols {
	protocols := new(http.Protocols)
	protocols.SetHTTP1(w.protocol != http2)
	protocols.SetUnencryptedHTTP2(w.protocol == http2)
	return protocols
}

// newClient returns a client with default options, whose connections cross the world's network.
func (w *world) newClient(t *testing.T) *client.Client {
	transport := &http.Transport{DialContext: w.dial, Protocols: w.httpProtocols(), MaxIdleConnsPerHost: 256}
	if err := (client.TLSFiles{CA: "ca"}).SecureWith(transport, readCA); err != nil {
		t.Fatal(err)
	}
	scheme := "http://"
	if w.protocol == http1TLS {
		scheme = "https://"
	}
	endpoints := []string{scheme + "a"}
	if w.endpoints == threeEndpoints {
		endpoints = append(endpoints, scheme+"b", scheme+"c")
	}
	store, err := client.New(client.Options{Endpoints: endpoints, HTTPClient: &http.Client{Transport: transport}})
	if err != nil {
		t.Fatal(err)
	}
	return store
}

// stop closes all connections and listeners, and waits for their goroutines.
func (w *world) stop() {
	w.mu.Lock()
	conns := slices.Clone(w.conns)
	w.mu.Unlock()
	for _, c := range conns {
		c.Close()
	}
	for _, m := range w.members {
		m.listener.Close()
	}
	time.Sleep(time.Hour)
}
