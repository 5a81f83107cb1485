package admin_test

import (
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/admin"
)

func follower(matchIndex uint64, silenceMillis int64) admin.Member {
	return admin.Member{Name: "b", MatchIndex: matchIndex, SinceContactMillis: &silenceMillis}
}

func contactsOfLeader(electionMillis int64, members ...admin.Member) admin.Contacts {
	status := admin.Status{Name: "a", Role: "Leader", ElectionTimeoutMaxMillis: electionMillis, Members: members}
	return admin.ContactsOf(&status)
}

func TestContactsOfClassifiesMembers(t *testing.T) {
	type members = []admin.Member
	for name, test := range map[string]struct {
		electionMillis int64
		members        members
		want           admin.Contact
	}{
		"at the election timeout":      {1000, members{follower(7, 1000)}, admin.ContactHeard},
		"after the election timeout":   {1000, members{follower(7, 1010)}, admin.ContactLate},
		"short timeout, before 3 s":    {300, members{follower(7, 2990)}, admin.ContactLate},
		"short timeout, at 3 s":        {300, members{follower(7, 3000)}, admin.ContactSilent},
		"before three long timeouts":   {5000, members{follower(7, 14990)}, admin.ContactLate},
		"at three long timeouts":       {5000, members{follower(7, 15000)}, admin.ContactSilent},
		"just after an election":       {1000, members{follower(0, 0)}, admin.ContactLate},
		"unheard since the election":   {1000, members{follower(0, 2500)}, admin.ContactSilent},
		"no contact time":              {1000, members{{Name: "b"}}, admin.ContactLate},
		"successor after predecessor":  {1000, members{follower(7, 9000), follower(7, 0)}, admin.ContactHeard},
		"successor before predecessor": {1000, members{follower(7, 0), follower(7, 9000)}, admin.ContactHeard},
	} {
		if got := contactsOfLeader(test.electionMillis, test.members...).Members["b"]; got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

func TestContactsVersionFollowsContactsOnly(t *testing.T) {
	heard := contactsOfLeader(1000, follower(7, 10)).Version
	if got := contactsOfLeader(1000, follower(8, 90)).Version; got != heard {
		t.Errorf("after a write: got version %q, want %q", got, heard)
	}
	if got := contactsOfLeader(1000, follower(7, 3000)).Version; got == heard {
		t.Errorf("after silence: got version %q, want another", got)
	}
	if got := admin.ContactsOf(&admin.Status{Name: "b", Role: "Follower"}).Version; got != "" {
		t.Errorf("on a follower: got version %q, want none", got)
	}
}
