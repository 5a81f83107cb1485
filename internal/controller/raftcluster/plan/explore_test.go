package plan

import (
	"fmt"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// limits selects the faults and edits that the model may make.
type limits struct {
	sizes  []uint8
	losses uint8
	// down lets one member at a time be away, and silent lets that last.
	down, silent bool
	// foreign lets people put claims of their own where one was lost.
	foreign bool
	// broken lets volumes become unreadable, too, which counts as a loss, slow lets a learner not catch up, and
	// stale lets the operator write the journal by what it has read long ago.
	broken, slow, stale bool
	// rolls lets the pod template change, also back to what it was before.
	rolls bool
	// stuck makes the operator believe of all that is being deleted that it stays for long.
	stuck bool
	// deleted lets people delete the claim of a learner whose pod runs, which counts as a loss.
	deleted bool
}

// steps are the states that the operator's next step may lead to: it is carried
// out, it is lost (which is the state itself), or it arrives later.
func (m model) steps(step Step) []model {
	switch step := step.(type) {
	case nil:
		return nil
	case WriteOperation:
		return []model{m.write(step.Operation)}
	case ChangeMembership:
		late := m
		late.late = change{step.Kind, ordinalOf(step.Member.MemberID), volumes[step.Member.MemberID]}
		return []model{m.change(late.late), late.canonical()}
	case AnnotateClusterID:
		for _, name := range step.Names {
			ordinal, _ := resources.ClaimOrdinal("cfg", name)
			m.places[ordinal].stamped = true
		}
	case TransferLeadership:
		m.leader = ordinalOf(step.Successor) + 1
	case LeaveService:
		ordinal, _ := resources.PodOrdinal("cfg", step.Name)
		m.places[ordinal].clients = ledHereStill
	case RejoinService:
		ordinal, _ := resources.PodOrdinal("cfg", step.Name)
		m.places[ordinal].clients = ledHere
	case RestoreLabel:
		ordinal, _ := resources.PodOrdinal("cfg", step.Name)
		m.places[ordinal].clients = ledHere
	case Resize:
		m.recorded, m.seen = uint8(step.Pods), false
	case DeleteClaim:
		ordinal, _ := resources.ClaimOrdinal("cfg", step.Name)
		if at := &m.places[ordinal]; at.pod {
			at.going = true
		} else {
			at.claim = 0
		}
	case MarkClaim:
		ordinal, _ := resources.ClaimOrdinal("cfg", step.Name)
		m.places[ordinal].kept = true
	case DeletePod:
		ordinal, _ := resources.PodOrdinal("cfg", step.Name)
		m = m.stopPod(int(ordinal))
	case RestartPod:
		ordinal, _ := resources.PodOrdinal("cfg", step.Name)
		m = m.stopPod(int(ordinal))
	default:
		panic(fmt.Sprintf("a step of type %T", step))
	}
	return []model{m.canonical()}
}

func ordinalOf(memberID string) uint8 {
	for i := range names.ids {
		if names.ids[i][volumes[memberID]] == memberID {
			return uint8(i)
		}
	}
	panic("no such member: " + memberID)
}

func (m model) write(op *v1.Operation) model {
	m.journal, m.stale = m.journalOf(op), journal{}
	return m.canonical()
}

// change applies a membership change if the leader would accept it. That invalidates any delayed change, which
// was based on the earlier membership.
func (m model) change(c change) model {
	at := &m.places[c.ordinal]
	all, healthy := m.voters()
	switch {
	case m.leader == 0 || m.changing:
		return m // refused
	case c.kind == admin.AddLearner && c.member != at.voter && at.learner == 0:
		at.learner = c.member
	case c.kind == admin.Promote && c.member == at.learner && at.voter == 0 &&
		at.pod && at.claim == c.member && !m.refusesVote(c.ordinal):
		at.voter, at.learner, m.changing = c.member, 0, true
	case c.kind == admin.Remove && c.member == at.learner:
		at.learner = 0
	case c.kind == admin.Remove && c.member == at.voter && all > 1:
		if m.healthy(int(c.ordinal)) {
			healthy--
		}
		if healthy < resources.Quorum(all-1) {
			return m // would_lose_quorum
		}
		at.voter, m.changing = 0, true
	default:
		return m
	}
	m.late = change{}
	return m.canonical()
}

// refusesVote reports whether the leader knows better than to give a learner a vote:
// one that lags, or whose node hasn't run since its volume broke.
func (m model) refusesVote(ordinal uint8) bool {
	return m.slow == ordinal+1 || (m.broken && m.down == ordinal+1)
}

func (m model) stopPod(i int) model {
	at := &m.places[i]
	at.pod = false
	if at.going {
		at.claim, at.going = 0, false
	}
	if int(m.down) == i+1 {
		m.down = 0
	}
	return m.forgetPod(i)
}

// forgetPod notes that the pod that the journal means is no more.
func (m model) forgetPod(i int) model {
	if m.stale.kind != "" && int(m.stale.ordinal) == i && m.stale.pod == podThis {
		m.stale.pod = podOther
	}
	if m.journal.kind != "" && int(m.journal.ordinal) == i && m.journal.pod == podThis {
		m.journal.pod = podOther
	}
	return m
}

func (m model) startPod(i int) model {
	at := &m.places[i]
	if at.claim == 0 {
		at.claim, at.was, at.stamped = fresh, false, false
	}
	at.pod, at.outdated = true, false
	return m
}

// roll changes the pod template, to one that no pod is of yet, or to the one that
// the outdated pods are of.
func (m model) roll(back bool) model {
	for i := range m.places {
		m.places[i].outdated = !back || !m.places[i].outdated
	}
	return m.canonical()
}

// reactions returns the states after each event that must eventually happen, in the order of a fair schedule.
func (m model) reactions() []model {
	var after []model
	add := func(next model) { after = append(after, next.canonical()) }
	if m.late.kind != "" {
		dropped := m
		dropped.late = change{}
		add(dropped)
	}
	if m.stale != (journal{}) {
		void := m
		void.stale = journal{}
		add(void)
	}
	if m.down != 0 && !m.broken {
		up := m
		up.down = 0
		add(up)
	}
	if m.slow != 0 {
		caughtUp := m
		caughtUp.slow = 0
		add(caughtUp)
	}
	if m.changing && m.hasQuorum() {
		committed := m
		committed.changing = false
		add(committed)
	}
	if !m.seen {
		seen := m
		seen.seen = true
		add(seen)
	}
	if m.leader == 0 && m.hasQuorum() {
		for i := range m.places {
			if m.healthy(i) {
				elected := m
				elected.leader = uint8(i + 1)
				add(elected)
			}
		}
	}
	for i := range m.places {
		if m.places[i].clients == ledHereStill {
			heard := m
			heard.places[i].clients = ledElsewhere
			add(heard)
		}
		switch pod := m.places[i].pod; {
		case m.seen && pod && i >= int(m.recorded):
			add(m.stopPod(i))
		case m.seen && !pod && i < int(m.recorded):
			add(m.startPod(i))
		}
	}
	return after
}

// optionalEvents returns the states after each event that may happen, but need not.
func (m model) optionalEvents(l limits) []model {
	var after []model
	add := func(next model) { after = append(after, next.canonical()) }
	for _, want := range l.sizes {
		if want != m.want {
			other := m
			other.want, other.stale = want, journal{}
			add(other)
		}
	}
	if m.late.kind != "" {
		add(m.change(m.late))
	}
	if m.stale != (journal{}) {
		add(m.arrive())
	}
	if l.slow && !m.overdue && m.slow|m.down != 0 {
		overdue := m
		overdue.overdue = true
		add(overdue)
	}
	if l.silent && m.down != 0 && !m.silent {
		silent := m
		silent.silent = true
		add(silent)
	}
	for i := range m.places {
		if m.healthy(i) && m.leader != 0 && int(m.leader) != i+1 && m.hasQuorum() {
			leads := m
			leads.leader = uint8(i + 1)
			add(leads)
		}
		if l.down && m.down == 0 && m.places[i].pod {
			down := m
			down.down = uint8(i + 1)
			add(down)
			down.broken = true
			if l.broken && m.losses < l.losses && m.places[i].claim != 0 && down.hasQuorum() && !m.changing {
				down.losses++
				add(down)
			}
		}
		if l.slow && m.slow == 0 && m.places[i].learner != 0 {
			slow := m
			slow.slow = uint8(i + 1)
			add(slow)
		}
		after = append(after, m.loseVolume(i, l)...)
		if at := &m.places[i]; l.deleted && m.losses < l.losses && at.learner != 0 &&
			at.claim == at.learner && at.pod && !at.going {
			deleted := m
			deleted.places[i].going = true
			deleted.losses++
			add(deleted)
		}
	}
	if helped, ok := m.help(); ok {
		add(helped)
	}
	if m.rolls {
		add(m.roll(false))
		add(m.roll(true))
	}
	return after
}

// loseVolume lets a volume be lost with its pod. What is lost for good is for people
// to mend.
func (m model) loseVolume(i int, l limits) []model {
	all, _ := m.voters()
	possible := m.places[i].claim != 0 && m.places[i].pod && !m.changing && (all > 2 || m.places[i].voter == 0)
	if m.losses >= l.losses || !possible {
		return nil
	}
	lost := m.forgetPod(i)
	at := &lost.places[i]
	at.claim, at.was, at.going, at.stamped, at.foreign, at.kept = fresh, false, false, false, false, false
	lost.losses++
	whole := lost
	if !whole.broken {
		whole.down = 0
	}
	if !whole.hasQuorum() {
		return nil
	}
	other := lost
	other.places[i].foreign = l.foreign
	return []model{lost.canonical(), other.canonical()}
}

// help is what people do about a claim of their own: they give it to the cluster or,
// where no pod has it, take it away.
func (m model) help() (model, bool) {
	for i := range m.places {
		switch at := &m.places[i]; {
		case at.foreign && at.pod:
			at.foreign = false
			return m.canonical(), true
		case (at.foreign || at.kept) && !at.pod:
			at.claim = 0
			return m.canonical(), true
		}
	}
	return m, false
}

// violation returns the safety rule that a step breaks, or "".
func (m model) violation(step Step) string {
	all, healthy := m.voters()
	switch step := step.(type) {
	case ChangeMembership:
		ordinal, member := ordinalOf(step.Member.MemberID), volumes[step.Member.MemberID]
		at := m.places[ordinal]
		switch {
		case m.changing:
			return "changes the membership while a change of voters isn't committed"
		case step.Kind == admin.AddLearner && at.claim == member && at.was:
			return "adds a member that was removed"
		case step.Kind == admin.AddLearner && at.claim == member && at.going:
			return "adds a member whose volume is being deleted"
		case step.Kind == admin.AddLearner && (at.voter != 0 || at.learner != 0):
			return "adds a second member of a name"
		case step.Kind == admin.AddLearner && m.learners() > 0:
			return "adds a second learner"
		case step.Kind == admin.Promote && at.going:
			return "gives a vote to a member whose volume is being deleted"
		case step.Kind == admin.Promote && int(m.slow) == int(ordinal)+1:
			return "gives a vote to a learner that lags"
		case step.Kind == admin.Remove && ordinal >= m.want && member == at.voter &&
			m.healthy(int(ordinal)) && at.clients != ledElsewhere:
			return "removes a voter to which clients are led"
		case step.Kind == admin.Remove && member == at.voter:
			if m.healthy(int(ordinal)) {
				healthy--
			}
			if healthy < resources.Quorum(all-1) {
				return fmt.Sprintf("leaves %d healthy voters of %d", healthy, all-1)
			}
		}
	case LeaveService:
		ordinal, _ := resources.PodOrdinal("cfg", step.Name)
		if ordinal < int32(m.want) {
			return "keeps clients from a member that stays"
		}
	case MarkClaim:
		ordinal, _ := resources.ClaimOrdinal("cfg", step.Name)
		if at := m.places[ordinal]; at.voter != 0 || at.learner != 0 {
			return "writes off the volume of a member"
		}
	case Resize:
		for i := m.recorded; i < uint8(step.Pods); i++ {
			if at := m.places[i]; at.foreign && at.voter == 0 && at.learner == 0 {
				return "gives a new member somebody else's volume"
			}
		}
		for i := int(step.Pods); i < int(m.recorded); i++ {
			if at := m.places[i]; at.voter != 0 || at.learner != 0 {
				return "takes the pod of a member"
			}
		}
	case DeleteClaim:
		ordinal, _ := resources.ClaimOrdinal("cfg", step.Name)
		if at := m.places[ordinal]; at.voter != 0 || at.learner != 0 {
			return "deletes the volume of a member"
		} else if at.foreign {
			return "deletes somebody else's volume"
		}
	case DeletePod:
		ordinal, _ := resources.PodOrdinal("cfg", step.Name)
		if at := m.places[ordinal]; at.voter != 0 || at.learner != 0 {
			return "deletes the pod of a member"
		}
	case RestartPod:
		ordinal, _ := resources.PodOrdinal("cfg", step.Name)
		return m.restartViolation(int(ordinal))
	}
	return ""
}

// restartViolation says why a pod mustn't be replaced. A sole voter has nobody to hand
// over to, and what has no quorum has nothing to lose.
func (m model) restartViolation(ordinal int) string {
	all, healthy := m.voters()
	if m.healthy(ordinal) {
		healthy--
	}
	switch {
	case !m.places[ordinal].outdated && !m.places[ordinal].going:
		return "replaces a pod that is as the spec asks"
	case all > 1 && int(m.leader) == ordinal+1:
		return "deletes the pod of the leader while it leads"
	case all > 1 && m.hasQuorum() && healthy < resources.Quorum(all):
		return fmt.Sprintf("replaces a pod and leaves %d healthy voters of %d", healthy, all)
	}
	return ""
}

// learners counts the members without a vote.
func (m *model) learners() int {
	count := 0
	for i := range m.places {
		if m.places[i].learner != 0 {
			count++
		}
	}
	return count
}

// settled reports whether everything is as the spec asks, and nothing is left over
// but a claim that was never a member's, which the next one of that name uses.
func (m model) settled() bool {
	for i := range m.places {
		at, wanted := m.places[i], i < int(m.want)
		if (at.voter != 0) != wanted || at.pod != wanted || at.outdated || at.clients != ledHere || at.learner != 0 ||
			(wanted && at.claim != at.voter) || (!wanted && at.claim != 0 && at.stamped && !at.kept) {
			return false
		}
	}
	return m.recorded == m.want && m.journal.kind == "" && m.leader != 0
}
