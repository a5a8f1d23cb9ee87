package trust_test

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// member is a change of machine n's record.
func member(n byte, edit ...func(*warrenv1.MemberChange)) *warrenv1.MemberChange {
	id := nodeID(n)
	m := &warrenv1.MemberChange{Node: id[:]}
	for _, e := range edit {
		e(m)
	}
	return m
}

func named(name string) func(*warrenv1.MemberChange) {
	return func(m *warrenv1.MemberChange) { m.Name = &name }
}

func tagged(tags ...string) func(*warrenv1.MemberChange) {
	return func(m *warrenv1.MemberChange) { m.Tags = &warrenv1.TextList{Values: tags} }
}

func gateway(is bool, routes ...string) func(*warrenv1.MemberChange) {
	return func(m *warrenv1.MemberChange) {
		m.Gateway = &is
		if len(routes) > 0 {
			m.Routes = &warrenv1.TextList{Values: routes}
		}
	}
}

func signChange(t testing.TB, c *warrenv1.Change, keys ...byte) *warrenv1.Statement {
	t.Helper()
	var list []ed25519.PrivateKey
	for _, k := range keys {
		list = append(list, private(k))
	}
	s, err := trust.SignChange(c, list...)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// amend has by sign a change and takes it.
func amend(t testing.TB, l *trust.Log, by byte, members ...*warrenv1.MemberChange) *trust.Log {
	t.Helper()
	next, err := l.Amend(l, signChange(t, l.DraftChange(noon, members...), by))
	if err != nil {
		t.Fatal(err)
	}
	return next
}

// office is a mesh with two admins and two plain machines.
func office(t testing.TB, edit ...func(*warrenv1.Genesis)) *trust.Log {
	t.Helper()
	l := running(t, edit...)
	l = add(t, l, technician(ben, "ben", true), ann)
	l = add(t, l, device(box, "box", func(d *warrenv1.DeviceRecord) { d.Tags, d.Site = []string{"till"}, "Bern" }), ann)
	return add(t, l, device(cam, "cam"), ann)
}

func find(t testing.TB, l *trust.Log, n byte) trust.Device {
	t.Helper()
	d, ok := l.Device(nodeID(n))
	if !ok {
		t.Fatalf("machine %d is not there", n)
	}
	return d
}

// What changes is the record and nothing of the log: who knows only the log
// reads what it always did.
func TestChangeOfRecord(t *testing.T) {
	l := office(t)
	site := "Zürich"
	customer := "ACME"
	owner := ""
	next := amend(t, l, ann, member(box, named("till-3"), tagged("prod", "till"), gateway(true, "192.168.7.0/24"), func(m *warrenv1.MemberChange) {
		m.Site = &site
		m.Customer = &customer
		m.Owner = &owner
	}), member(cam, tagged("cam")))

	was, is := find(t, l, box), find(t, next, box)
	if is.Name != "till-3" || is.Site != site || is.Customer != customer || !slices.Equal(is.Tags, []string{"prod", "till"}) ||
		is.Role() != trust.RoleGateway || fmt.Sprint(is.Routes) != "[192.168.7.0/24]" {
		t.Errorf("changed to %+v", is)
	}
	if is.ID != was.ID || !is.Key.Equal(was.Key) || is.IPv4 != was.IPv4 || !is.NotAfter.Equal(was.NotAfter) || !is.RenewAt().Equal(was.RenewAt()) {
		t.Errorf("key, address or life changed: %+v was %+v", is, was)
	}
	if got := find(t, next, cam).Tags; !slices.Equal(got, []string{"cam"}) {
		t.Errorf("cam bears %q", got)
	}
	if d, ok := next.DeviceByName("till-3"); !ok || d.ID != was.ID {
		t.Error("it is not found by its new name")
	}
	if _, ok := next.DeviceByName("box"); ok {
		t.Error("it is found by its old name")
	}
	var names []string
	for d := range next.Devices() {
		names = append(names, d.Name)
	}
	if got := strings.Join(names, " "); got != "cam hub till-3" {
		t.Errorf("in the order %s", got)
	}
	if next.Head() != l.Head() || next.Len() != l.Len() || len(next.Revocations()) != 0 {
		t.Error("the log itself changed")
	}
	if l.Changed() != 0 || find(t, l, box).Name != "box" {
		t.Error("the log before changed")
	}

	// Off and on again: the routes of before do not come back unasked.
	off := amend(t, next, ben, member(box, gateway(false)))
	if d := find(t, off, box); d.Role() != trust.RoleDevice || len(d.Routes) != 0 || len(d.Roles) != 1 {
		t.Errorf("no gateway any more: %q %v", d.Roles, d.Routes)
	}
	if d := find(t, amend(t, off, ben, member(box, gateway(true))), box); len(d.Routes) != 0 || d.Role() != trust.RoleGateway {
		t.Errorf("a gateway again: %q %v", d.Roles, d.Routes)
	}
}

func TestRefusedChanges(t *testing.T) {
	l := office(t)
	l = add(t, l, technician(cat, "cat", false), ann)
	l = amend(t, l, ann, member(cam, named("eye")))
	long := strings.Repeat("x", trust.MaxText+1)
	stale := l.DraftChange(noon, member(box, tagged("a")))
	stale.HeadSequence, stale.Head = 0, nil
	first := identity.HashOf(l.Entries(0)[0])
	stale.Head = first[:]
	for what, c := range map[string]struct {
		change *warrenv1.Change
		by     []byte
		want   error
	}{
		"a technician who is no admin":          {l.DraftChange(noon, member(box, tagged("a"))), []byte{cat}, trust.ErrUnauthorised},
		"a stranger":                            {l.DraftChange(noon, member(box, tagged("a"))), []byte{stranger}, trust.ErrUnauthorised},
		"the machine itself":                    {l.DraftChange(noon, member(box, tagged("a"))), []byte{box}, trust.ErrUnauthorised},
		"a controller":                          {l.DraftChange(noon, member(box, tagged("a"))), []byte{hub}, trust.ErrUnauthorised},
		"the recovery key":                      {l.DraftChange(noon, member(box, tagged("a"))), []byte{recovery}, trust.ErrUnauthorised},
		"an admin and one who is none":          {l.DraftChange(noon, member(box, tagged("a"))), []byte{ann, cat}, trust.ErrUnauthorised},
		"nothing changes":                       {l.DraftChange(noon, member(box)), []byte{ann}, trust.ErrInvalid},
		"nobody changes":                        {l.DraftChange(noon), []byte{ann}, trust.ErrInvalid},
		"one machine twice":                     {l.DraftChange(noon, member(box, tagged("a")), member(box, tagged("b"))), []byte{ann}, trust.ErrInvalid},
		"an unknown machine":                    {l.DraftChange(noon, member(lab, tagged("a"))), []byte{ann}, trust.ErrUnauthorised},
		"the name another joined under":         {l.DraftChange(noon, member(box, named("hub"))), []byte{ann}, trust.ErrDuplicate},
		"the name another joined under and had": {l.DraftChange(noon, member(box, named("cam"))), []byte{ann}, trust.ErrDuplicate},
		"the name another was given":            {l.DraftChange(noon, member(box, named("eye"))), []byte{ann}, trust.ErrDuplicate},
		"no name":                               {l.DraftChange(noon, member(box, named("Böx"))), []byte{ann}, trust.ErrInvalid},
		"no tag":                                {l.DraftChange(noon, member(box, tagged("a b"))), []byte{ann}, trust.ErrInvalid},
		"a tag twice":                           {l.DraftChange(noon, member(box, tagged("a", "a"))), []byte{ann}, trust.ErrInvalid},
		"a long site":                           {l.DraftChange(noon, member(box, func(m *warrenv1.MemberChange) { m.Site = &long })), []byte{ann}, trust.ErrInvalid},
		"routes of a plain device":              {l.DraftChange(noon, member(box, func(m *warrenv1.MemberChange) { m.Routes = &warrenv1.TextList{Values: []string{"10.1.0.0/16"}} })), []byte{ann}, trust.ErrInvalid},
		"a route for everything":                {l.DraftChange(noon, member(box, gateway(true, "0.0.0.0/0"))), []byte{ann}, trust.ErrInvalid},
		"signed before the change before it":    {stale, []byte{ann}, trust.ErrInvalid},
	} {
		next, err := l.Amend(l, signChange(t, c.change, c.by...))
		if next != l || !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", what, err, c.want)
		}
	}
	c := signChange(t, l.DraftChange(noon, member(box, tagged("a"))), ann)
	if _, err := amend(t, l, ben, member(box, tagged("b"))).Amend(nil, c); !errors.Is(err, trust.ErrParent) {
		t.Errorf("two changes at once: %v", err)
	}
	if _, err := amend(t, office(t), ben, member(box, tagged("b"))).Amend(nil, c); err == nil {
		t.Error("a change of another chain was taken")
	}
	flips(c, func(what string, flipped *warrenv1.Statement) {
		if next, err := l.Amend(nil, flipped); err == nil || next != l {
			t.Errorf("%s: taken", what)
		}
	})
}

// As many admins sign a change as a record of its kind.
func TestThresholdOfChanges(t *testing.T) {
	l := office(t, func(g *warrenv1.Genesis) { g.Thresholds.Gateway = 2 })
	if _, err := l.Amend(l, signChange(t, l.DraftChange(noon, member(box, gateway(true))), ann)); !errors.Is(err, trust.ErrUnauthorised) {
		t.Errorf("one admin made a gateway: %v", err)
	}
	next, err := l.Amend(l, signChange(t, l.DraftChange(noon, member(box, gateway(true))), ann, ben))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := next.Amend(next, signChange(t, next.DraftChange(noon, member(box, tagged("a"))), ann)); !errors.Is(err, trust.ErrUnauthorised) {
		t.Errorf("one admin changed a gateway: %v", err)
	}
	amend(t, next, ann, member(cam, tagged("a")))
}

// A change is judged by the log as it stood where it was signed, whatever came
// since, so that all who hold both chains agree.
func TestChangeIsJudgedWhereItWasSigned(t *testing.T) {
	l := office(t)
	changed := amend(t, l, ben, member(cam, tagged("lobby"), named("eye")))
	// Ben, cam and box go, and somebody new joins as eye: the log itself lets
	// him once cam's revocation is folded.
	later := revokeNode(t, revokeTechnician(t, l, ben, ann), cam, ann)
	later = add(t, later, device(lab, "eye"), ann)
	got, err := later.Amend(nil, changed.Changes(0)...)
	if err != nil {
		t.Fatalf("a change from before: %v", err)
	}
	if d := find(t, got, cam); d.Name != "eye" || !d.Revoked || d.Tags[0] != "lobby" {
		t.Errorf("cam is %+v", d)
	}
	if d, ok := got.DeviceByName("eye"); !ok || d.ID != nodeID(lab) {
		t.Errorf("eye is %s", d.ID.Short())
	}

	after := signChange(t, later.DraftChange(noon, member(box, tagged("x"))), ben)
	if _, err := later.Amend(nil, after); !errors.Is(err, trust.ErrRevoked) {
		t.Errorf("signed by ben after he was revoked: %v", err)
	}
	gone := signChange(t, later.DraftChange(noon, member(cam, tagged("x"))), ann)
	if _, err := later.Amend(nil, gone); !errors.Is(err, trust.ErrUnauthorised) {
		t.Errorf("a machine that was revoked: %v", err)
	}
	early := signChange(t, later.DraftChange(noon, member(lab, tagged("x"))), ann)
	if _, err := l.Amend(nil, early); !errors.Is(err, trust.ErrMissing) {
		t.Errorf("signed on an entry that is not here: %v", err)
	}
}

// Whom a machine knows to be revoked signs nothing on older entries any more,
// unless somebody in force signed on top of it.
func TestChangeByTheRevoked(t *testing.T) {
	l := office(t)
	bens := signChange(t, l.DraftChange(noon, member(box, tagged("thief"))), ben)
	with, err := l.Amend(nil, bens)
	if err != nil {
		t.Fatal(err)
	}
	anns := signChange(t, with.DraftChange(noon, member(box, tagged("good"))), ann)
	for what, held := range map[string]*trust.Log{
		"beside the chain": revokeTechnician(t, l, ben, ann),
		"in the chain":     add(t, revokeTechnician(t, l, ben, ann), policy(2), ann),
	} {
		if got, err := held.Amend(held, bens); !errors.Is(err, trust.ErrRevoked) || got.Changed() != 0 {
			t.Errorf("revoked %s: %v, %d changes", what, err, got.Changed())
		}
		if got, err := held.Amend(held, bens, anns); err != nil || got.Changed() != 2 {
			t.Errorf("revoked %s, vouched for: %v", what, err)
		}
		if got, err := held.Amend(nil, bens); err != nil || got.Changed() != 1 {
			t.Errorf("who comes new, where he was revoked %s: %v", what, err)
		}
	}
}

// Where a newcomer was let in under a name that a change had given away, nobody
// takes it for the machine that bears it.
func TestNameTakenByChange(t *testing.T) {
	l := amend(t, office(t), ann, member(box, named("till-3")))
	l = add(t, l, device(lab, "till-3"), ann)
	if err := l.Mistaken(nodeID(lab)); !errors.Is(err, trust.ErrDuplicate) {
		t.Errorf("controllers let it in: %v", err)
	}
	if err := l.Mistaken(nodeID(box)); err != nil {
		t.Error(err)
	}
	if d, _ := l.DeviceByName("till-3"); d.ID != nodeID(box) {
		t.Errorf("till-3 is %s", d.ID.Short())
	}
	if d := find(t, l, lab); d.Name != "till-3-"+d.ID.Short() {
		t.Errorf("the newcomer is called %s", d.Name)
	}
	if _, err := try(t, l, device(stranger, "box"), ann); !errors.Is(err, trust.ErrDuplicate) {
		t.Errorf("the name it joined under was given away: %v", err)
	}
}

// Undone, and done again.
func TestReversal(t *testing.T) {
	l := office(t)
	reversal := func(l *trust.Log) *warrenv1.MemberChange {
		t.Helper()
		all, err := l.Reversals([]identity.NodeID{nodeID(box), nodeID(lab)})
		if err != nil || all[nodeID(lab)] != nil {
			t.Errorf("%v; what was never changed has %v", err, all[nodeID(lab)])
		}
		return all[nodeID(box)]
	}
	if undo := reversal(l); undo != nil {
		t.Errorf("of a record that was never changed: %v", undo)
	}
	one := amend(t, l, ann, member(box, tagged("one"), gateway(true, "10.1.0.0/16")))
	two := amend(t, amend(t, one, ann, member(box, named("b"), tagged("two"), gateway(false))), ann, member(cam, tagged("other")))
	back := amend(t, two, ben, reversal(two))
	if got, want := fmt.Sprintf("%+v", find(t, back, box)), fmt.Sprintf("%+v", find(t, one, box)); got != want {
		t.Errorf("undone\n%s\nwas\n%s", got, want)
	}
	if got, want := find(t, amend(t, back, ann, reversal(back)), box), find(t, two, box); got.Name != want.Name || !slices.Equal(got.Tags, want.Tags) || got.Role() != want.Role() {
		t.Errorf("done again\n%+v\nwas\n%+v", got, want)
	}
}

// What it would do is what it does.
func TestWould(t *testing.T) {
	l := office(t)
	m := member(box, named("b"), tagged("x"))
	seen, err := l.Would(l.DraftChange(noon, m))
	if err != nil {
		t.Fatal(err)
	}
	if got, want := fmt.Sprintf("%+v", find(t, seen, box)), fmt.Sprintf("%+v", find(t, amend(t, l, ann, m), box)); got != want {
		t.Errorf("it would be\n%s\nand is\n%s", got, want)
	}
	if _, err := l.Would(l.DraftChange(noon, member(box, named("hub")))); !errors.Is(err, trust.ErrDuplicate) {
		t.Errorf("a name that is taken: %v", err)
	}
}

// FuzzChange lets an admin sign foreign bytes. What is taken can be taken again,
// in whatever pieces.
func FuzzChange(f *testing.F) {
	l := amend(f, office(f), ann, member(cam, named("eye"), gateway(true, "10.0.0.0/24")))
	for _, m := range []*warrenv1.MemberChange{member(box, named("b"), tagged("x", "y")), member(cam, gateway(false)), member(hub, gateway(true, "10.1.0.0/16"))} {
		f.Add(signChange(f, l.DraftChange(noon, m), ann).GetPayload())
	}
	f.Fuzz(func(t *testing.T, payload []byte) {
		s, ok := carry(identity.TypeChange, payload, ann)
		if !ok {
			return
		}
		before := tell(l)
		next, err := l.Amend(l, s)
		if tell(l) != before {
			t.Fatal("the log changed")
		}
		if err != nil {
			return
		}
		fresh, err := trust.Open(l.Mesh(), l.Entries(0), l.Revocations())
		if err != nil {
			t.Fatal(err)
		}
		if fresh, err = fresh.Amend(nil, next.Changes(0)...); err != nil || tell(fresh) != tell(next) {
			t.Fatalf("it cannot be taken again: %v", err)
		}
	})
}

// Random changes among random entries: whoever gets them later, and in other
// pieces, comes to the same, and no two machines in force share a name.
func TestRandomChanges(t *testing.T) {
	for seed := range uint64(8) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { changedHistory(t, seed) })
	}
}

func sameLog(t *testing.T, what string, got, want *trust.Log) {
	t.Helper()
	if tell(got) != tell(want) || got.LastChange() != want.LastChange() || got.Size() != want.Size() {
		t.Fatalf("%s is at\n%s\nnot\n%s", what, tell(got), tell(want))
	}
}

// The statements below were made once; every later version reads them so.
func TestGoldenChange(t *testing.T) {
	l := office(t)
	site := "Zürich"
	s := signChange(t, l.DraftChange(noon, member(box, named("till-3"), tagged("prod"), gateway(true, "192.168.7.0/24"), func(m *warrenv1.MemberChange) { m.Site = &site })), ann)
	golden(t, "testdata/change.txt", s)
	var m warrenv1.Change
	if err := proto.Unmarshal(s.GetPayload(), &m); err != nil || time.UnixMilli(m.GetTime()).UTC() != noon {
		t.Errorf("%v, at %d", err, m.GetTime())
	}
}

func TestMovesLeaveOutOtherSpellings(t *testing.T) {
	l := office(t)
	first := identity.CustomerCode(find(t, l, box).Customer)
	for _, label := range []string{"North", "north", "", "south"} {
		l = amend(t, l, ann, member(box, func(m *warrenv1.MemberChange) { m.Customer = &label }), member(cam, tagged("other")))
	}
	var from []string
	for _, move := range l.Moves()[nodeID(box)] {
		from = append(from, move.From)
	}
	if want := []string{first, "north", ""}; !slices.Equal(from, want) || len(l.Moves()) != 1 {
		t.Errorf("the moves are %v, want only those from %q", l.Moves(), want)
	}
}
