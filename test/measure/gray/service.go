//go:build linux

package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"
)

// propagationDelay is the assumed time from a pod's change to kube-proxy's rules.
const propagationDelay = 500 * time.Millisecond

// A service stands in for a Kubernetes Service. Like kube-proxy, it sends each new connection to a random
// endpoint, and leaves established connections alone. Without an endpoint, its port refuses connections.
type service struct {
	lab *lab

	mu        sync.Mutex
	endpoints map[*member]bool
	// pinned is the only member that gets connections, or nil.
	pinned *member
}

// podChanged adds or removes a member's endpoint after the propagation delay.
func (s *service) podChanged(m *member) {
	time.AfterFunc(propagationDelay, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.endpoints[m] = m.ready.Load() && !m.excluded.Load()
		s.writeRules()
	})
}

// pin sends all new connections to one member. With nil, they go to all endpoints again.
func (s *service) pin(m *member) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pinned = m
	s.writeRules()
}

// outside returns the names of the members that are not endpoints.
func (s *service) outside() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var names []string
	for _, m := range s.lab.members {
		if !s.endpoints[m] {
			names = append(names, m.name)
		}
	}
	return names
}

func (s *service) hasAllMembers() bool {
	return len(s.outside()) == 0
}

// pick returns a random endpoint, or nil if there is none.
func (s *service) pick() *member {
	s.mu.Lock()
	defer s.mu.Unlock()
	endpoints := slices.DeleteFunc(slices.Clone(s.lab.members), func(m *member) bool { return !s.endpoints[m] })
	if len(endpoints) == 0 {
		return nil
	}
	return endpoints[rand.N(len(endpoints))]
}

// writeRules updates the nftables rules that implement the Service. The caller holds s.mu.
func (s *service) writeRules() {
	if s.lab.trial.Scene != nil {
		// A scene's clients call pick, because they must know which member a failed connection went to.
		return
	}
	var choices []string
	for _, m := range s.lab.members {
		if s.endpoints[m] && (s.pinned == nil || s.pinned == m) {
			choices = append(choices, fmt.Sprintf("%d : %s", len(choices), m.ip))
		}
	}
	// Without a rule that uses connection tracking, the kernel would stop translating established connections.
	rules := []string{"ct state new counter"}
	if len(choices) > 0 {
		// The rule redirects a new connection to a random one of the choices.
		rules = append(rules, fmt.Sprintf("ip daddr %s tcp dport %s dnat to numgen random mod %d map { %s } : %s",
			clientIP, servicePort, len(choices), strings.Join(choices, ", "), clientPort))
	}
	err := setChain(s.lab.trial.Namespace, "service", "type nat hook output priority -100", rules...)
	if err != nil {
		s.lab.abort(fmt.Errorf("update the Service: %w", err))
	}
}
