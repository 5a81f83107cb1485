package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/grpclog"
)

// etcd implements system for etcd, using etcd's own gRPC client.
type etcd struct {
	program, dataDir string
	flags            []string
	label            string
	// workersPerConn is how many workers share a connection. HTTP/2 multiplexes their requests.
	workersPerConn int
	// delay is the time that a message takes between members.
	delay time.Duration
}

func (s etcd) name() string { return s.label }

func (s etcd) version() string {
	out, err := exec.Command(s.program, "--version").Output()
	if err != nil {
		return err.Error()
	}
	first, _, _ := strings.Cut(string(out), "\n")
	return strings.TrimPrefix(first, "etcd Version: ")
}

// etcdCluster is a running etcd cluster.
type etcdCluster struct {
	*cluster
	endpoints      []string
	workersPerConn int
	// mu guards shared and the counters of all connections. Workers reconnect concurrently in a failover.
	mu sync.Mutex
	// shared holds each member's newest connection, which further workers may join.
	shared []*sharedConnection
}

// sharedConnection is a connection that several workers use. users counts the current workers, and freeSlots is
// how many more may join.
type sharedConnection struct {
	client           *clientv3.Client
	users, freeSlots int
}

func (s etcd) start(ctx context.Context) (deployment, error) {
	c, err := newCluster(s.dataDir, "etcd")
	if err != nil {
		return nil, err
	}
	c.delay = s.delay
	d := &etcdCluster{cluster: c, workersPerConn: max(1, s.workersPerConn)}
	var peers, advertised, initial []string
	for i := range clusterSize {
		at, errClient := takePort()
		peer, errPeer := takePort()
		reachedAt, err := c.advertise(peer)
		if err := errors.Join(errClient, errPeer, err); err != nil {
			return d, err
		}
		peers = append(peers, "http://"+peer)
		advertised = append(advertised, "http://"+reachedAt)
		d.endpoints = append(d.endpoints, "http://"+at)
		initial = append(initial, memberName(i)+"="+advertised[i])
	}
	d.shared = make([]*sharedConnection, len(peers))
	for i := range peers {
		name := memberName(i)
		args := []string{
			"--name", name, "--data-dir", c.dir + "/" + name, "--log-level", "error",
			"--listen-client-urls", d.endpoints[i], "--advertise-client-urls", d.endpoints[i],
			"--listen-peer-urls", peers[i], "--initial-advertise-peer-urls", advertised[i],
			"--initial-cluster", strings.Join(initial, ","), "--initial-cluster-state", "new",
			"--quota-backend-bytes", strconv.FormatInt(largeQuota, 10),
		}
		c.add(name, s.program, append(args, s.flags...)...)
	}
	if err := c.start(); err != nil {
		return d, err
	}
	return d, d.await(ctx)
}

func (d *etcdCluster) processes() *cluster { return d.cluster }

func (d *etcdCluster) await(ctx context.Context) error {
	for i, s := range d.servers {
		if !s.running() {
			continue
		}
		c, err := d.dial(i)
		if err != nil {
			return err
		}
		err = await(ctx, startTimeout, "member "+s.name, func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, time.Second)
			defer cancel()
			_, err := c.Get(ctx, "none")
			return err
		})
		_ = c.Close() // A failed close loses no data.
		if err != nil {
			return err
		}
	}
	return nil
}

// dial connects to a member. It retries every 5 ms, because gRPC's default backoff of a second or more would
// distort the measured recovery times.
func (d *etcdCluster) dial(member int) (*clientv3.Client, error) {
	retryBackoff := backoff.Config{BaseDelay: 5 * time.Millisecond, Multiplier: 1, MaxDelay: 5 * time.Millisecond}
	return clientv3.New(clientv3.Config{
		Endpoints: []string{d.endpoints[member]}, Logger: zap.NewNop(),
		DialTimeout: 10 * time.Second, MaxCallSendMsgSize: 16 << 20,
		DialOptions: []grpc.DialOption{
			grpc.WithConnectParams(grpc.ConnectParams{Backoff: retryBackoff, MinConnectTimeout: 10 * time.Second}),
		},
	})
}

func (d *etcdCluster) leader(ctx context.Context) (int, error) {
	for i, s := range d.servers {
		if !s.running() {
			continue
		}
		c, err := d.dial(i)
		if err != nil {
			return 0, err
		}
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		status, err := c.Status(ctx, d.endpoints[i])
		cancel()
		_ = c.Close() // A failed close loses no data.
		if err == nil && status.Leader == status.Header.MemberId {
			return i, nil
		}
	}
	return 0, errNoLeader
}

// connect returns a client on the member's newest connection. It dials a new connection if that one can take no
// more workers.
func (d *etcdCluster) connect(member int) (client, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	conn := d.shared[member]
	if conn == nil || conn.freeSlots == 0 {
		c, err := d.dial(member)
		if err != nil {
			return nil, err
		}
		conn = &sharedConnection{client: c, freeSlots: d.workersPerConn}
		d.shared[member] = conn
	}
	conn.freeSlots--
	conn.users++
	return &etcdClient{d: d, member: member, conn: conn}, nil
}

// etcdClient is one worker's use of a connection.
type etcdClient struct {
	d      *etcdCluster
	member int
	conn   *sharedConnection
}

func (c *etcdClient) close() {
	c.d.mu.Lock()
	defer c.d.mu.Unlock()
	if c.d.shared[c.member] == c.conn {
		c.d.shared[c.member] = nil // No new worker may join a connection that a worker has left.
	}
	c.conn.users--
	if c.conn.users == 0 {
		_ = c.conn.client.Close() // A failed close loses no data.
	}
}

func (c *etcdClient) put(ctx context.Context, key string, value []byte) error {
	_, err := c.conn.client.Put(ctx, key, string(value))
	return err
}

func (c *etcdClient) get(ctx context.Context, key string, linearizable bool) ([]byte, error) {
	var options []clientv3.OpOption
	if !linearizable {
		options = append(options, clientv3.WithSerializable())
	}
	response, err := c.conn.client.Get(ctx, key, options...)
	if err != nil || len(response.Kvs) == 0 {
		return nil, err
	}
	return response.Kvs[0].Value, nil
}

func (c *etcdClient) putAll(ctx context.Context, pairs []pair) error {
	operations := make([]clientv3.Op, len(pairs))
	for i, p := range pairs {
		operations[i] = clientv3.OpPut(p.Key, p.Text)
	}
	_, err := c.conn.client.Txn(ctx).Then(operations...).Commit()
	return err
}

// readRange implements rangeReader.
func (c *etcdClient) readRange(ctx context.Context, want []pair) error {
	response, err := c.conn.client.Get(ctx, samplePrefix, clientv3.WithPrefix())
	if err != nil {
		return err
	}
	if len(response.Kvs) != len(want) {
		return fmt.Errorf("the range has %d keys, want %d", len(response.Kvs), len(want))
	}
	for i, got := range response.Kvs {
		if string(got.Key) != want[i].Key || string(got.Value) != want[i].Text {
			return fmt.Errorf("the range has %s=%q, want %v", got.Key, got.Value, want[i])
		}
	}
	return nil
}

// watch opens a separate gRPC stream for each watch, as separate programs would. By default, the client puts all
// watches of a connection on one stream.
func (c *etcdClient) watch(ctx context.Context, prefix string, ready func(), changed func([]byte)) error {
	watcher := clientv3.NewWatcher(c.conn.client)
	defer watcher.Close()
	events := watcher.Watch(clientv3.WithRequireLeader(ctx), prefix, clientv3.WithPrefix(), clientv3.WithCreatedNotify())
	for response := range events {
		if err := response.Err(); err != nil {
			return fmt.Errorf("watch: %w", err)
		}
		if response.Created {
			ready()
		}
		for _, event := range response.Events {
			changed(event.Kv.Value)
		}
	}
	return ctx.Err()
}

// init silences gRPC's log.
func init() { grpclog.SetLoggerV2(grpclog.NewLoggerV2(io.Discard, io.Discard, io.Discard)) }
