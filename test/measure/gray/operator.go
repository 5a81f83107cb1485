//go:build linux

package main

import (
	"context"
	"crypto/rand"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/silence"
)

// decisionPeriod is the longest time between two of the operator's decisions.
const decisionPeriod = time.Second

func (l *lab) operatorTokenFile() string {
	return filepath.Join(l.dataDir, "operator-token")
}

func (l *lab) makeOperatorToken() error {
	l.operatorToken = rand.Text() + rand.Text()
	return os.WriteFile(l.operatorTokenFile(), []byte(l.operatorToken), 0o600)
}

// runOperator runs the operator's real code for taking unreachable members out of the Service, until ctx ends.
// Only the pods are simulated. It uses the readers' address, so a lost host or lost packets affect it too.
func (l *lab) runOperator(ctx context.Context) {
	httpClient := newKeepAliveClient(clientIP, 0 /* no timeout */)
	memberNames := l.trial.memberNames()
	// poll long-polls a member for its contacts with its peers.
	poll := func(ctx context.Context, name, after string) (admin.Contacts, error) {
		m := l.members[slices.Index(memberNames, name)]
		client := admin.Client{BaseURL: m.url(opsPort), Token: l.operatorToken, HTTPClient: httpClient}
		return client.AwaitContacts(ctx, after)
	}
	// The watcher signals a change here, so that the next decision needn't wait for decisionPeriod.
	changed := make(chan struct{}, 1)
	watcher := silence.NewWatcher(poll, func() {
		select {
		case changed <- struct{}{}:
		default: // A decision is already due.
		}
	})
	watcher.SetMembers(memberNames)
	go watcher.Run(ctx)
	exclusions := map[string]silence.Exclusion{}
	for {
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-time.After(decisionPeriod):
		}
		pods := l.pods(exclusions)
		exclusions = nextExclusions(exclusions, pods, silence.Decide(watcher.Report(), pods))
		l.exclude(exclusions)
	}
}

// nextExclusions returns the history of each excluded pod, which the operator keeps in the pod's metadata.
func nextExclusions(
	previous map[string]silence.Exclusion, pods []silence.Pod, excluded []string,
) map[string]silence.Exclusion {
	now := time.Now()
	next := map[string]silence.Exclusion{}
	for _, pod := range pods {
		if !slices.Contains(excluded, pod.Name) {
			continue
		}
		exclusion := previous[pod.Name]
		if !pod.Excluded {
			exclusion.Since = now
		}
		restore := exclusion.WantsRestoration(now, pod.Ready)
		if restore && !exclusion.Restored {
			exclusion.RestoredAt = now
		}
		exclusion.Restored = restore
		next[pod.Name] = exclusion
	}
	return next
}

func (l *lab) pods(exclusions map[string]silence.Exclusion) []silence.Pod {
	var pods []silence.Pod
	for _, m := range l.members {
		_, excluded := exclusions[m.name]
		pods = append(pods, silence.Pod{Name: m.name, Ready: m.ready.Load(), Excluded: excluded})
	}
	return pods
}

// exclude takes the excluded members out of the Service, except during a restoration, and puts all others back.
func (l *lab) exclude(exclusions map[string]silence.Exclusion) {
	for _, m := range l.members {
		exclusion, isSilent := exclusions[m.name]
		excluded := isSilent && !exclusion.Restored
		wasExcluded := m.excluded.Swap(excluded)
		if excluded == wasExcluded {
			continue
		}
		if excluded {
			l.logEvent(m, "excluded")
		} else {
			l.logEvent(m, "put back")
		}
		l.service.podChanged(m)
	}
}
