package client

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"syscall"
	"time"
)

// A member's staleness is the time since it last confirmed that its data is current. This file reads it from
// responses, and steers requests away from stale members.

// staleAfter is the staleness from which a member considers itself stale.
const staleAfter = 2 * time.Second

// readStaleness returns the staleness in a response's header: 0 if there is none, and Unproven
// if the node knows no bound.
func readStaleness(header http.Header) (time.Duration, error) {
	text := header.Get("Conclave-Staleness-Ms")
	switch text {
	case "":
		return 0, nil
	case "unknown":
		return Unproven, nil
	}
	millis, err := strconv.ParseUint(text, 10, 53)
	if err != nil {
		return Unproven, fmt.Errorf("header Conclave-Staleness-Ms: %w", err)
	}
	return stalenessOf(millis), nil
}

// stalenessOf converts milliseconds. A number that overflows a Duration gives Unproven.
func stalenessOf(millis uint64) time.Duration {
	if millis >= uint64(Unproven/time.Millisecond) {
		return Unproven
	}
	return time.Duration(millis) * time.Millisecond
}

// provenStaleness returns the bound that a response's headers put on its age, or Unproven.
func provenStaleness(header http.Header) time.Duration {
	if readConsistency(header) == Linear {
		return 0
	}
	staleness, err := readStaleness(header)
	if err != nil || header.Get("Conclave-Staleness-Ms") == "" {
		return Unproven
	}
	return staleness
}

func readConsistency(header http.Header) Consistency {
	return Consistency(header.Get("Conclave-Consistency"))
}

// wasForwarded reports whether the member had to get the response from a peer.
func wasForwarded(header http.Header) bool { return header.Get("Conclave-Served-By") != "" }

// suggestsStaleMember reports whether the error is typical of a member that can't keep up with its cluster.
func (e *Error) suggestsStaleMember() bool {
	return e.Code == CodeTooStale || e.Code == CodeNotCaughtUp || e.Code == CodeNoLeader
}

// leaveMember steers the next request away from the member that an endpoint led to. A single
// endpoint may be a Service, where only a new connection can reach another member.
func (c *Client) leaveMember(endpoint string) {
	c.avoid(endpoint)
	if len(c.options.Endpoints) == 1 {
		c.http.CloseIdleConnections()
	}
}

// leaveAfterFailure steers the next request away from the endpoint of a failed attempt. It keeps the idle
// connections unless the member seems stale or gone, because new connections would add to an overload.
func (c *Client) leaveAfterFailure(failure *Error) {
	if failure.suggestsStaleMember() || errors.Is(failure, syscall.ETIMEDOUT) {
		c.leaveMember(failure.Endpoint)
		return
	}
	c.avoid(failure.Endpoint)
}
