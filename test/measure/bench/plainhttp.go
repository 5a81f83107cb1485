package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"time"
)

// plainConnections is the number of keep-alive connections in plainReads.
const plainConnections = 64

// plainKey and plainValue are the key and the value that plainReads reads.
var (
	plainKey   = keyName(0)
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
	conn      net.Conn
	responses *bufio.Reader
	body      bytes.Buffer
}

func (c *lightClient) do(read plainRead) error {
	if _, err := c.conn.Write(read.request); err != nil {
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
	if response.StatusCode != http.StatusOK || !bytes.Contains(c.body.Bytes(), read.want) {
		return fmt.Errorf("got %s %.80q, want the value", response.Status, c.body.Bytes())
	}
	return nil
}

// plainReads reads one key at a follower, or at the only member.
func plainReads(ctx context.Context, d deployment, p plan) (measurement, error) {
	leader, err := d.leader(ctx)
	if err != nil {
		return measurement{}, err
	}
	if err := storePlainValue(ctx, d, leader); err != nil {
		return measurement{}, err
	}
	follower := (leader + 1) % len(d.processes().servers)
	read := newPlainRead(d, follower, plainKey, plainValue)
	pool := make(chan *lightClient, plainConnections)
	for range plainConnections {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", read.address)
		if err != nil {
			return measurement{}, err
		}
		defer conn.Close()
		if err := conn.SetDeadline(time.Now().Add(p.warmUp + p.duration + opTimeout)); err != nil {
			return measurement{}, err
		}
		pool <- &lightClient{conn: conn, responses: bufio.NewReader(conn)}
	}
	do := func(context.Context, client, *rand.Rand) error {
		c := <-pool
		defer func() { pool <- c }()
		return c.do(read)
	}
	// load starts one worker for each client. These clients stay nil, because do uses the pool instead.
	workers := make([]client, plainConnections)
	return load{clients: workers, do: do, warmUp: p.warmUp, duration: p.duration, onWarm: p.onWarm}.run(ctx, d)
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
