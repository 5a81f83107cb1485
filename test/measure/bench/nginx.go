package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
)

// nginxConfig serves the value of plainReads from memory. Each process runs without a master, so that the benchmark
// can measure and end it like any other server. Relative paths start at the process's own directory.
const nginxConfig = `daemon off;
master_process off;
pid nginx.pid;
error_log stderr;
events {}
http {
	access_log off;
	keepalive_requests 4000000000;
	client_body_temp_path temp;
	fastcgi_temp_path temp;
	proxy_temp_path temp;
	scgi_temp_path temp;
	uwsgi_temp_path temp;
	server {
		listen %s reuseport;
		location = /v1/kv/%s/%s { return 200 %q; }
	}
}
`

// nginx implements system for a web server that sends one fixed value. It is the limit for benchmark H1: the cost of
// HTTP alone, without a store or a quorum.
type nginx struct{ program, dataDir string }

// findNginx returns the program for the flag --nginx. Debian installs it outside the PATH of ordinary users.
func findNginx(program string) string {
	debian := filepath.Join("/usr/sbin", program)
	if !isInstalled(program) && isInstalled(debian) {
		return debian
	}
	return program
}

func (s nginx) name() string { return "nginx " + s.version() }

func (s nginx) version() string {
	out, err := exec.Command(s.program, "-v").CombinedOutput()
	if err != nil {
		return err.Error()
	}
	return strings.TrimPrefix(strings.TrimSpace(string(out)), "nginx version: nginx/")
}

// nginxServer is a running nginx: one process for each core, as with "worker_processes auto", on one shared port.
type nginxServer struct{ *cluster }

func (s nginx) start(ctx context.Context) (deployment, error) {
	c, err := newCluster(s.dataDir, "nginx")
	if err != nil {
		return nil, err
	}
	d := nginxServer{c}
	address, err := takePort()
	if err != nil {
		return d, err
	}
	config := filepath.Join(c.dir, "nginx.conf")
	text := fmt.Appendf(nil, nginxConfig, address, namespace, plainKey, plainValue)
	if err := os.WriteFile(config, text, 0o600); err != nil {
		return d, err
	}
	for i := range runtime.NumCPU() {
		name := fmt.Sprint("worker-", i)
		prefix := filepath.Join(c.dir, name)
		if err := os.Mkdir(prefix, 0o700); err != nil {
			return d, err
		}
		c.add(name, s.program, "-p", prefix, "-c", config)
		c.http = append(c.http, address)
	}
	if err := c.start(); err != nil {
		return d, err
	}
	return d, d.await(ctx)
}

func (d nginxServer) processes() *cluster                 { return d.cluster }
func (d nginxServer) leader(context.Context) (int, error) { return 0, nil }
func (d nginxServer) connect(int) (client, error)         { return newHTTPClient("http://" + d.http[0]), nil }

// await waits for every process's PID file, which nginx writes once it listens.
func (d nginxServer) await(ctx context.Context) error {
	for _, s := range d.servers {
		err := await(ctx, opTimeout, "nginx", func(context.Context) error {
			_, err := os.Stat(filepath.Join(d.dir, s.name, "nginx.pid"))
			return err
		})
		if err != nil {
			log, _ := os.ReadFile(s.log) // The log only explains err.
			return fmt.Errorf("%w; its log: %s", err, log)
		}
	}
	return nil
}
