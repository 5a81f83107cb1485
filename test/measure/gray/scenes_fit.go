//go:build linux

package main

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"math"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// This file fits the scenes' CPU quotas to the machine. The measurement runs only Go's standard library. If it ran a
// node, a slower build would get larger quotas, which would hide the regression.

const (
	// referenceCost is the result of measureConnectionCost on a machine for which the scenes' quotas are right.
	// There, a TLS connection costs a member about 1.2 ms.
	referenceCost = 1200 * time.Microsecond
	// minMachineFactor is the lowest factor that a fast machine gets. A member spends 4 to 8 millicores on heartbeats
	// and timers, however fast the CPU is. With smaller quotas, that fixed cost decides whether a scene passes.
	minMachineFactor = 0.6
	// The measurement is the median of costBatches batches of connectionsPerBatch connections. That takes about
	// 10 s, because the speed of a shared host can halve for several seconds.
	costBatches         = 51
	connectionsPerBatch = 100
)

// fitQuotas gives all scenes among the trials the same MachineFactor, from the cost of a connection on this machine.
func fitQuotas(trials []trial, cost time.Duration) error {
	factor := math.Round(100*float64(cost)/float64(referenceCost)) / 100
	factor = max(factor, minMachineFactor)
	for _, t := range trials {
		t.Scene.MachineFactor = factor
		if t.Scene.quotaFactor() < minCPUFactor {
			return fmt.Errorf("this machine's factor %.2f and -cpu %v give less than the kernel's smallest quota; raise -cpu",
				factor, t.Scene.CPUFactor)
		}
	}
	return nil
}

// quotaFactor returns the factor for all quotas of the scene.
func (s *sceneSetup) quotaFactor() float64 {
	return s.MachineFactor * s.CPUFactor
}

// measureConnectionCost returns the CPU time of both ends of a TLS connection with one request, over loopback.
// Nothing else may run in this process meanwhile.
func measureConnectionCost(ctx context.Context) (time.Duration, error) {
	// With one thread, the result includes no idle spinning, which depends on the machine's cores and load.
	threads := runtime.GOMAXPROCS(1)
	defer runtime.GOMAXPROCS(threads)
	server, err := startReferenceServer()
	if err != nil {
		return 0, err
	}
	defer server.Close()
	roots := x509.NewCertPool()
	roots.AddCert(server.Certificate())
	transport := newSceneTransport(roots)
	transport.DisableKeepAlives = true
	client := &http.Client{Timeout: sceneRequestTimeout, Transport: transport}

	var costs []time.Duration
	for range costBatches {
		before := processCPUTime()
		for range connectionsPerBatch {
			if _, err := get(ctx, client, server.URL); err != nil {
				return 0, fmt.Errorf("measure the cost of a TLS connection: %w", err)
			}
		}
		costs = append(costs, (processCPUTime()-before)/connectionsPerBatch)
	}
	slices.Sort(costs)
	return costs[len(costs)/2], nil
}

// startReferenceServer starts an HTTPS server with an ECDSA P-256 certificate. Its responses are empty.
func startReferenceServer() (*httptest.Server, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback},
		NotAfter:    time.Now().Add(time.Hour),
	}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	server.TLS = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{certificate}, PrivateKey: key}}}
	server.StartTLS()
	return server, nil
}

func processCPUTime() time.Duration {
	var used unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &used) // Every Linux has this clock.
	return time.Duration(used.Nano())
}
