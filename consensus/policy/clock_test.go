package policy_test

import (
	"iter"
	"slices"
	"strings"
	"testing"
	"time"

	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

func onDay(n int) time.Time { return time.Date(2027, 1, n, 0, 0, 0, 0, time.UTC) }

// fakeLog has members who joined on day 1. The machine "drawer" was never renewed.
type fakeLog struct {
	trust.Records
	signed time.Time
}

func (l fakeLog) Signed() time.Time            { return l.signed }
func (fakeLog) Mesh() identity.MeshID          { return identity.MeshID{} }
func (fakeLog) Controllers() []identity.NodeID { return nil }
func (fakeLog) Sites() []trust.Site            { return nil }

func (fakeLog) DevicesByID() iter.Seq[trust.Device] {
	return slices.Values([]trust.Device{
		{ID: identity.NodeID{1}, Name: "pc", NotBefore: onDay(1), NotAfter: onDay(200), Epoch: 3},
		{ID: identity.NodeID{2}, Name: "drawer", NotBefore: onDay(1), NotAfter: onDay(91)},
		{ID: identity.NodeID{3}, Name: "visitor", NotBefore: onDay(1), NotAfter: onDay(150), Final: true},
	})
}

func (fakeLog) Technicians() []trust.Technician {
	return []trust.Technician{
		{Name: "anna", NotBefore: onDay(1)},
		{Name: "guest", NotBefore: onDay(1), NotAfter: onDay(150)},
		{Name: "thief", NotBefore: onDay(1), Revoked: true},
	}
}

func TestWhatAWrongClockAdmits(t *testing.T) {
	rules, err := policy.Parse([]byte(`{"grants": [
		{"src": ["anna"], "dst": ["*"], "verbs": ["shell"], "users": ["always"]},
		{"src": ["anna"], "dst": ["*"], "verbs": ["shell"], "users": ["timed"], "until": "2027-06-01"},
		{"src": ["anna"], "dst": ["*"], "verbs": ["shell"], "users": ["later"], "from": "2028-01-01"}]}`))
	if err != nil {
		t.Fatal(err)
	}

	for name, c := range map[string]struct {
		now, signed time.Time
		want        string
	}{
		"right":                   {onDay(121), onDay(120), "pc visitor anna guest always timed"},
		"a minute slow":           {onDay(120).Add(-time.Minute), onDay(120), "pc visitor anna guest always timed"},
		"an empty battery":        {onDay(-6000), onDay(120), "pc anna always"},
		"set back before an end":  {onDay(50), onDay(120), "pc anna always"},
		"a signer a month ahead":  {onDay(190), onDay(220), "pc anna always"},
		"a signer that was ahead": {onDay(120), onDay(2000), "pc anna always"},
	} {
		members, until := rules.Members(fakeLog{signed: c.signed}, c.now)
		var admitted []string
		for _, d := range members.Devices {
			admitted = append(admitted, d.Name)
		}
		for _, person := range members.Technicians {
			admitted = append(admitted, person.Name)
		}
		for _, user := range []string{"always", "timed", "later"} {
			if policy.Compile(rules, members).Verb("anna", identity.NodeID{1}, policy.Shell, user).Allowed {
				admitted = append(admitted, user)
			}
		}

		if got := strings.Join(admitted, " "); got != c.want {
			t.Errorf("%s admits %q, want %q", name, got, c.want)
		}
		if members.Clock.Behind() && (until.IsZero() || until.After(c.signed)) {
			t.Errorf("%s: the answer holds until %s, beyond the clock's correction", name, until)
		}
	}
}
