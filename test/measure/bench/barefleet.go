package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strconv"
	"sync/atomic"

	"github.com/spf13/cobra"
)

// barePolls is a minimal long-poll server. It is the baseline for the time that Conclave takes to send a change
// to thousands of readers (benchmark F3). It holds one value, and responds to each waiting poll with one write
// of prepared bytes. It has no net/http server, log, disk or access check.
type barePolls struct {
	current atomic.Pointer[bareVersion]
	waiting atomic.Int64
}

// bareVersion is one version of the value.
type bareVersion struct {
	number int
	// reply is the complete HTTP response for a poll.
	reply []byte
	// replaced is closed once the next version is current.
	replaced chan struct{}
}

func barePollsCommand() *cobra.Command {
	return &cobra.Command{
		Use: "bare-polls ADDRESS [TLS-ADDRESS CERTIFICATE KEY]", Hidden: true, Args: cobra.RangeArgs(1, 4),
		RunE: func(c *cobra.Command, args []string) error {
			var b barePolls
			if len(args) == 4 {
				pair, err := tls.LoadX509KeyPair(args[2], args[3])
				if err != nil {
					return err
				}
				secure, err := tls.Listen("tcp", args[1], &tls.Config{
					Certificates:                []tls.Certificate{pair},
					DynamicRecordSizingDisabled: true,
				})
				if err != nil {
					return err
				}
				go b.accept(secure)
			}
			plain, err := net.Listen("tcp", args[0])
			if err != nil {
				return err
			}
			go b.accept(plain)
			<-c.Context().Done()
			return nil
		},
	}
}

func (b *barePolls) accept(l net.Listener) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		go b.serve(conn)
	}
}

func (b *barePolls) serve(conn net.Conn) {
	defer conn.Close()
	in := bufio.NewReader(conn)
	for {
		r, err := http.ReadRequest(in)
		if err != nil {
			return
		}
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return
		}
		if _, err := conn.Write(b.respond(r, body)); err != nil {
			return
		}
	}
}

// respond returns the raw response to a request. A PUT stores its body, and a poll blocks until the next PUT.
// Any other request gets the number of waiting polls.
func (b *barePolls) respond(r *http.Request, body []byte) []byte {
	current := b.current.Load()
	switch {
	case r.Method == http.MethodPut:
		next := &bareVersion{replaced: make(chan struct{})}
		if current != nil {
			next.number = current.number + 1
			// The close is deferred, so that the polls wake only after next is stored.
			defer close(current.replaced)
		}
		next.reply = bareReply(next.number, body)
		b.current.Store(next)
		return bareReply(next.number, nil)
	case r.Header.Get("If-None-Match") != "":
		b.waiting.Add(1)
		<-current.replaced
		b.waiting.Add(-1)
		return b.current.Load().reply
	}
	return bareReply(0, strconv.AppendInt(nil, b.waiting.Load(), 10))
}

func bareReply(version int, body []byte) []byte {
	return fmt.Appendf(nil, "HTTP/1.1 200 OK\r\nETag: \"%d\"\r\nContent-Length: %d\r\n\r\n%s", version, len(body), body)
}

// bareFleetServer is a cluster whose only member was replaced by barePolls.
type bareFleetServer struct{ *conclaveCluster }

// checkWaiting returns an error unless count polls wait. The bare server has no metrics.
func (d bareFleetServer) checkWaiting(ctx context.Context, count int) (metrics, error) {
	c := d.admin(0)
	defer c.close()
	_, err := c.do(ctx, http.MethodGet, c.base, "", nil, "")
	if err == nil && c.body.String() != strconv.Itoa(count) {
		err = fmt.Errorf("%s of %d wait", &c.body, count)
	}
	return nil, err
}

// replaceWithBare kills the cluster's only member, and starts barePolls at its addresses. It then stores the
// document that the member had rendered as the bare server's value, so that readers get the same bytes.
func (r *fleetRun) replaceWithBare(ctx context.Context) (err error) {
	d := bareFleetServer{r.cluster.(*conclaveCluster)}
	d.kill()
	r.writer.close()
	s := d.servers[0]
	s.args = []string{"bare-polls", d.http[0]}
	// A cluster has credentials only if it serves HTTPS.
	if d.credentials != nil {
		s.args = append(s.args, d.https[0], d.dir+"/tls.crt", d.dir+"/tls.key")
	}
	if s.path, err = os.Executable(); err != nil {
		return err
	}
	if err := d.start(); err != nil {
		return err
	}
	r.cluster = d
	r.options.asValue = true
	return await(ctx, opTimeout, "the bare server", func(ctx context.Context) (err error) {
		r.doc, err = r.writer.putDocument(ctx, r.doc.body)
		return err
	})
}
