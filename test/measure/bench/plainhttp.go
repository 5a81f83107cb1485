package main

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
)

// plainConnections is the number of keep-alive connections in plainReads.
const plainConnections = 64

// plainKey and plainValue are what plainReads reads.
var (
	plainKey   = samplePrefix + "000000"
	plainValue = valueOfSize(256)
)

// plainRead is a linearizable read of one key over HTTP/1.1.
type plainRead struct {
	address string
	request []byte
	// want must occur in the response's body.
	want []byte
}

// newPlainRead prepares the request in the API of d's system: etcd's JSON gateway, Consul or Conclave. nginx gets
// the same request as Conclave.
func newPlainRead(d deployment, member int, key string, value []byte) plainRead {
	const get = "GET /v1/kv/%s/%s%s HTTP/1.1\r\nHost: localhost\r\n\r\n"
	const post = "POST /v3/kv/range HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s"
	switch system := d.(type) {
	case *etcdCluster:
		body := fmt.Sprintf(`{"key":%q}`, base64.StdEncoding.EncodeToString([]byte(key)))
		return plainRead{
			address: strings.TrimPrefix(system.endpoints[member], "http://"),
			request: fmt.Appendf(nil, post, len(body), body),
			want:    base64.StdEncoding.AppendEncode(nil, value),
		}
	case consulServer:
		return plainRead{
			address: system.http[member],
			request: fmt.Appendf(nil, get, namespace, key, "?raw&consistent"),
			want:    value,
		}
	}
	return plainRead{
		address: d.processes().http[member],
		request: fmt.Appendf(nil, get, namespace, key, ""),
		want:    value,
	}
}

// lightClient sends a prepared request on one connection. It costs far less CPU than an
// http.Client, so the server's cost decides the result.
type lightClient struct {
	read      plainRead
	conn      net.Conn
	responses *bufio.Reader
	body      bytes.Buffer
}

func (c *lightClient) do() error {
	if _, err := c.conn.Write(c.read.request); err != nil {
		return err
	}
	response, err := http.ReadResponse(c.responses, nil)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	c.body.Reset()
	if _, err := c.body.ReadFrom(response.Body); err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK || !bytes.Contains(c.body.Bytes(), c.read.want) {
		return fmt.Errorf("got %s %.80q, want the value", response.Status, c.body.Bytes())
	}
	return nil
}

// plainReads prepares reads of one key at a follower, or at the only member. On a secure cluster, each connection
// uses TLS and has a ServiceAccount token of its own, as a pod does.
func plainReads(ctx context.Context, d deployment) (turnFunc, error) {
	leader, err := d.leader(ctx)
	if err != nil {
		return nil, err
	}
	if err := storePlainValue(ctx, d, leader); err != nil {
		return nil, err
	}
	follower := (leader + 1) % len(d.processes().servers)
	pool := make(chan *lightClient, plainConnections)
	for i := range plainConnections {
		c, err := dialLightClient(ctx, d, follower, i)
		if err != nil {
			return nil, err
		}
		pool <- c
	}
	do := func(context.Context, client, *rand.Rand) error {
		c := <-pool
		defer func() { pool <- c }()
		return c.do()
	}
	// There is one worker for each client. These clients stay nil, because do uses the pool instead.
	return workers{clients: make([]client, plainConnections), do: do}.turnFunc(), nil
}

// dialLightClient connects the reader with the given number to a member, until ctx ends.
func dialLightClient(ctx context.Context, d deployment, member, number int) (*lightClient, error) {
	read := newPlainRead(d, member, plainKey, plainValue)
	dial := new(net.Dialer).DialContext
	if credentials := d.processes().credentials; credentials != nil {
		if err := credentials.sign(number + 1); err != nil {
			return nil, err
		}
		dial = (&tls.Dialer{Config: credentials.client}).DialContext
		read.address = d.processes().https[member]
		read.request = fmt.Appendf(bytes.TrimSuffix(read.request, []byte("\r\n")),
			"Authorization: Bearer %s\r\n\r\n", credentials.tokens[number])
	}
	conn, err := dial(ctx, "tcp", read.address)
	if err != nil {
		return nil, err
	}
	// Closing also ends a read that is stuck when the round times out.
	context.AfterFunc(ctx, func() { conn.Close() })
	return &lightClient{read: read, conn: conn, responses: bufio.NewReader(conn)}, nil
}

// storePlainValue writes the key that plainReads reads. nginx already has it in its configuration.
func storePlainValue(ctx context.Context, d deployment, leader int) error {
	if _, isNginx := d.(nginxServer); isNginx {
		return nil
	}
	writer, err := d.connect(leader)
	if err != nil {
		return err
	}
	defer writer.close()
	return writer.put(ctx, plainKey, plainValue)
}
