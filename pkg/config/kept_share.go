package config

import (
	"cmp"
	"fmt"
	"sync"
)

// keptPerFreeByte is how many bytes of kept answers a namespace may hold for each free
// byte. So it fills at most three quarters of the room that the others leave.
const keptPerFreeByte = 3

// shareLevel is the feature level from which namespaces have shares. Below it, one
// namespace may fill all the room, as in 0.2.0.
const shareLevel = 5

// pendingAnswers counts the answers of admitted writes that have not returned yet.
// Without it, a burst of writes would pass the check together and take the others' room.
type pendingAnswers struct {
	mu          sync.Mutex
	bytes       int64
	byNamespace map[string]int64
}

// keptLimit is the lower of the member's limit and that of Apply.
func (a *admission) keptLimit() int64 { return min(cmp.Or(a.MaxKeptBytes, maxKeptBytes), maxKeptBytes) }

// admitAnswer reserves room for the answer of a keyed write, and returns the bytes to
// pass to answerDone. It returns 0 if the namespace has used its share.
func (a *admission) admitAnswer(v *View, g guard, command []byte) int64 {
	bytes := keptOverheadBytes + int64(len(g.namespace)+len(g.idempotency))
	if commandKind(command[0]) == kindTxn {
		bytes += keptOperationBytes * int64(min(len(command), MaxLargeTxnOperations)) // An upper bound.
	}
	held, _ := v.keptShares.Get(g.namespace)
	pending := &a.answers
	pending.mu.Lock()
	defer pending.mu.Unlock()
	full := a.MaxKeptBytes != 0 && v.KeptBytes >= a.MaxKeptBytes
	if v.Settings.FeatureLevel >= shareLevel {
		full = held+pending.byNamespace[g.namespace] >= keptPerFreeByte*(a.keptLimit()-v.KeptBytes-pending.bytes)
	}
	if full {
		return 0
	}
	if pending.byNamespace == nil {
		pending.byNamespace = map[string]int64{}
	}
	pending.bytes += bytes
	pending.byNamespace[g.namespace] += bytes
	return bytes
}

func (a *admission) answerDone(namespace string, bytes int64) {
	if bytes == 0 {
		return
	}
	pending := &a.answers
	pending.mu.Lock()
	defer pending.mu.Unlock()
	pending.bytes -= bytes
	pending.byNamespace[namespace] -= bytes
	if pending.byNamespace[namespace] == 0 {
		delete(pending.byNamespace, namespace)
	}
}

func (a *admission) refuseKey(v *View, namespace string) error {
	a.refusals.Add(1)
	if v.Settings.FeatureLevel < shareLevel {
		return fmt.Errorf("%w: this member's memory limit allows %d MiB of kept answers; "+
			"wait until older ones expire, send the write without a key, or raise the memory limit", ErrIdempotencyFull, a.MaxKeptBytes>>20)
	}
	held, _ := v.keptShares.Get(namespace)
	remedy := "wait until older ones expire, or send the write without a key"
	if a.keptLimit() < maxKeptBytes {
		remedy = "wait until older ones expire, send the write without a key, or raise the memory limit"
	}
	return fmt.Errorf("%w: namespace %s has used its share of this member's %d MiB for kept answers, with %d KiB and its writes in progress; %s",
		ErrIdempotencyFull, namespace, a.keptLimit()>>20, held>>10, remedy)
}
