package trust_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/invite"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// These tests hand statements straight to a member's log, as a controller that helps the manager would.

// The managers of acme and globex, and further machines.
const (
	jo       = 4
	kim      = 5
	till     = 30 // acme's, with the tags desk and server
	theirs   = 31 // globex's
	router   = 32 // acme's gateway
	own      = 33 // a private machine at acme
	phone    = 34 // a WireGuard client at acme
	newcomer = 40
	laptop   = ben + 100 // a plain device of acme, from which the admin ben works
)

func of(customer string, tags ...string) func(*warrenDevice) {
	return func(d *warrenDevice) { d.Customer, d.Tags = customer, tags }
}

func acmeMandate() *warrenv1.MandateRecord {
	return &warrenv1.MandateRecord{Technician: public(jo), Customer: "acme", Tags: []string{"desk"}, Sites: []string{"acme/Bern"}, LongerCodes: []string{"big-acme"}}
}

func removed(m *warrenv1.MemberChange) {
	m.Removal = &warrenv1.Removal{Time: noon.Unix(), Reason: "sold"}
}

func confirmedBy(name string) func(*warrenv1.MemberChange) {
	return func(m *warrenv1.MemberChange) { m.ConfirmedBy = name }
}

func movedTo(customer string) func(*warrenv1.MemberChange) {
	return func(m *warrenv1.MemberChange) { m.Customer = &customer }
}

func placedAt(site string) func(*warrenv1.MemberChange) {
	return func(m *warrenv1.MemberChange) { m.Site = &site }
}

func madeClient(m *warrenv1.MemberChange) {
	id := nodeID(router)
	m.Client = &warrenv1.ClientRecord{Gateway: id[:], Wireguard: slices.Concat(m.GetNode(), m.GetNode())}
}

func withManagers(t *testing.T) *trust.Log {
	t.Helper()
	l := office(t)
	for _, body := range []any{
		technician(jo, "jo", false), technician(kim, "kim", false),
		device(till, "till", of("acme", "desk", "server")), device(theirs, "theirs", of("globex")),
		device(router, "router", of("acme"), gatewayRole), device(laptop, "laptop", of("acme")), device(phone, "phone", of("acme")),
		device(own, "own", of("acme"), func(d *warrenDevice) { d.Ownership = byod }),
		acmeMandate(), &warrenv1.MandateRecord{Technician: public(kim), Customer: "globex"},
	} {
		l = add(t, l, body, ann)
	}
	return amend(t, l, ann, member(phone, madeClient))
}

// deniedEntry wants an entry refused when jo signs it, although it is valid when an admin does.
func deniedEntry(t *testing.T, l *trust.Log, what string, body any) {
	t.Helper()
	add(t, l, body, ann)
	next, err := try(t, l, body, jo)
	refused(t, what, next, err, trust.ErrUnauthorised)
}

func deniedChange(t *testing.T, l *trust.Log, what string, members ...*warrenv1.MemberChange) {
	t.Helper()
	if next, err := l.Amend(l, signChange(t, l.DraftChange(noon, members...), jo)); next != l || !errors.Is(err, trust.ErrUnauthorised) {
		t.Errorf("%s: %v", what, err)
	}
}

func TestAManagerApprovesChangesAndRemoves(t *testing.T) {
	l := add(t, withManagers(t), device(newcomer, "pc-acme", of("acme", "desk")), jo)
	l = amend(t, l, jo, member(till, named("till-acme"), tagged("server"), placedAt("acme/Bern")), member(newcomer, removed))
	var s shelf
	for _, l := range []*trust.Log{l, s.pack(t, l)} {
		if d := find(t, l, till); d.Name != "till-acme" || !slices.Equal(d.Tags, []string{"server"}) || d.Site != "acme/Bern" {
			t.Errorf("the till is %+v", d)
		}
		if d := find(t, l, newcomer); d.Approver != "jo" || !d.Ended(noon.Add(-time.Hour)) {
			t.Errorf("by a clock that is behind, the removed machine is %+v", d)
		}
		manager, _ := l.Technician(public(jo))
		for asked, want := range map[string]string{"new": "new-acme", "new-acme": "new-acme", "pc": "pc-2-acme", "dc1-big": "dc1-big-2-acme"} {
			if got := l.FreeManagedName(asked, manager.Mandates[0]); got != want {
				t.Errorf("%s is called %s, want %s", asked, got, want)
			}
		}
		if back, err := l.Reversals([]identity.NodeID{nodeID(newcomer)}); len(back) != 0 || err != nil {
			t.Errorf("a removal is undone by %v, %v", back, err)
		}
	}
	if answers(s.last) != answers(l) || !s.last.HasProviderRecords() {
		t.Error("the packed log answers differently")
	}
}

func TestEscalation1AManagerSignsWhatAdminsSign(t *testing.T) {
	l := withManagers(t)
	deniedEntry(t, l, "a mandate", &warrenv1.MandateRecord{Technician: public(jo), Customer: "globex"})
	deniedEntry(t, l, "a policy", policy(2))
	deniedEntry(t, l, "a technician", technician(cat, "cat-acme", true))
	deniedEntry(t, l, "a gateway", device(newcomer, "gw-acme", of("acme"), gatewayRole))
	deniedEntry(t, l, "a controller", device(newcomer, "hub-acme", of("acme"), controllerRole))
	deniedChange(t, l, "the role gateway", member(till, gateway(true)))
	deniedChange(t, l, "a client", member(till, madeClient))
	route := l.DraftChange(noon)
	route.Sites = []*warrenv1.SiteChange{{Site: "acme/Bern", Routes: []*warrenv1.RouteRecord{{Name: "lan", Prefix: "10.1.0.0/24", Virtual: "198.18.1.0/24"}}}}
	if _, err := l.Amend(l, signChange(t, route, jo)); !errors.Is(err, trust.ErrUnauthorised) {
		t.Errorf("a route: %v", err)
	}
	next, err := try(t, l, &warrenv1.Admission{Invite: open(t, l, 5, jo), Claim: claim(t, l, newcomer, "pc-acme")}, hub)
	refused(t, "a link without approval", next, err, trust.ErrUnauthorised)
}

func TestEscalation2AManagerTouchesOtherMachines(t *testing.T) {
	l := withManagers(t)
	for _, n := range []byte{theirs, cam, hub, laptop, router, own, phone} {
		name := find(t, l, n).Name
		deniedChange(t, l, name, member(n, tagged("desk")))
		deniedChange(t, l, name+" in a batch", member(till, tagged("server")), member(n, tagged("desk")))
		deniedChange(t, l, "the removal of "+name, member(n, removed))
	}
	deniedEntry(t, l, "a newcomer of another customer", device(newcomer, "pc-acme", of("globex")))
	deniedEntry(t, l, "a newcomer of the provider", device(newcomer, "pc-acme"))
	deniedEntry(t, l, "a technician's machine", device(kim+100, "pc-acme", of("acme")))
}

func TestEscalation3AManagerAssignsWhatIsNotListed(t *testing.T) {
	l := withManagers(t)
	deniedChange(t, l, "another customer", member(till, movedTo("globex")))
	deniedChange(t, l, "no customer", member(till, movedTo("")))
	deniedChange(t, l, "a further tag", member(till, tagged("desk", "server", "backup")))
	deniedChange(t, l, "a tag less", member(till, tagged("desk")))
	deniedChange(t, l, "a site", member(till, placedAt("Bern")))
	deniedEntry(t, l, "a tag by invite", device(newcomer, "pc-acme", of("acme", "server")))
	deniedEntry(t, l, "a site by invite", device(newcomer, "pc-acme", of("acme"), func(d *warrenDevice) { d.Site = "Bern" }))
	l = amend(t, l, ann, member(till, tagged("desk")), member(theirs, movedTo("acme")))
	for _, n := range []byte{till, theirs} {
		back, _ := l.Reversals([]identity.NodeID{nodeID(n)})
		deniedChange(t, l, "an undo", back[nodeID(n)])
	}
}

func TestEscalation4AManagerRemovesWhatHasMoved(t *testing.T) {
	l := withManagers(t)
	amend(t, l, jo, member(till, removed))
	deniedChange(t, amend(t, l, ann, member(till, movedTo("globex"))), "after a move", member(till, removed))
	deniedChange(t, amend(t, l, ann, member(till, gateway(true))), "of a gateway", member(till, removed))
	id := nodeID(till)
	next, err := l.Revoke(revocation(t, l, nodeKind, id[:], jo))
	refused(t, "by a revocation", next, err, trust.ErrUnauthorised)
}

func TestEscalation5AManagerTakesAName(t *testing.T) {
	l := withManagers(t)
	for _, name := range []string{"dc1", "acme", "dc1acme", "dc1-globex", "dc1-big-acme", "big-acme"} {
		deniedEntry(t, l, name, device(newcomer, name, of("acme")))
		deniedChange(t, l, name, member(till, named(name)))
	}
}

func TestEscalation5AManagerTakesANameOnAnOldEntry(t *testing.T) {
	before := withManagers(t)
	l := add(t, before, device(newcomer, "backup-acme"), ann)
	l, err := l.Amend(l, signChange(t, before.DraftChange(noon, member(till, named("backup-acme"))), jo))
	if name := find(t, l, till).Name; err != nil || name == "backup-acme" {
		t.Errorf("the manager's machine is called %s: %v", name, err)
	}
	if listed, all := len(slices.Collect(l.Devices())), len(slices.Collect(l.DevicesByID())); listed != all {
		t.Errorf("%d of %d machines are listed", listed, all)
	}
}

func TestAManagerSignsAlone(t *testing.T) {
	l := withManagers(t)
	for _, change := range []*warrenv1.MemberChange{member(till, named("pc-acme")), member(theirs, named("pc-globex"))} {
		next, err := l.Amend(l, signChange(t, l.DraftChange(noon, change), jo, kim))
		if next != l || !errors.Is(err, trust.ErrUnauthorised) {
			t.Errorf("%s, signed by two managers: %v", change.GetName(), err)
		}
	}
}

func TestATemporaryTechnicianCannotBeAManager(t *testing.T) {
	temporary := technician(jo, "jo", false)
	temporary.NotAfter = noon.Add(time.Hour).Unix()
	next, err := try(t, add(t, office(t), temporary, ann), acmeMandate(), ann)
	refused(t, "a mandate", next, err, trust.ErrInvalid)
}

func TestAManagerSpendsNoLink(t *testing.T) {
	l := add(t, withManagers(t), device(newcomer, "pc-acme", of("acme"), func(d *warrenDevice) { d.Invite = inviteID[:] }), jo)
	add(t, l, &warrenv1.Admission{Invite: open(t, l, 1, ann), Claim: claim(t, l, lab, "lab")}, hub)
}

func TestAManagersChangesAreBounded(t *testing.T) {
	l := withManagers(t)
	var all []*warrenv1.MemberChange
	for n := byte(200); n < 250; n++ {
		l = add(t, l, device(n, fmt.Sprintf("pc-%d-acme", n), of("acme")), jo)
		all = append(all, member(n, tagged("desk")))
	}
	for range trust.MaxChanges / len(all) {
		l = amend(t, l, jo, all...)
	}
	l = new(shelf).pack(t, l)
	deniedChange(t, l, "one too many", all[0])
	amend(t, add(t, l, acmeMandate(), ann), jo, all[0])
}

func TestEscalation6AManagerVouchesForARevokedAdmin(t *testing.T) {
	before := withManagers(t)
	l := revokeTechnician(t, before, ben, ann)
	entry := l.Draft(noon, device(newcomer, "pc-acme", of("acme")))
	next, err := l.Append(sign(t, entry, jo))
	refused(t, "an entry that folds", next, err, trust.ErrUnauthorised)
	entry.Revocations = nil
	if _, err := l.Append(sign(t, entry, jo)); err != nil {
		t.Errorf("an entry that folds nothing: %v", err)
	}

	forged := amend(t, amend(t, before, ben, member(box, tagged("open"))), jo, member(till, tagged("server")))
	if next, err := l.Amend(l, forged.Changes(l.Changed())...); next != l || !errors.Is(err, trust.ErrRevoked) {
		t.Errorf("a manager's change on top: %v", err)
	}
	if _, err := l.Amend(l, amend(t, forged, ann, member(cam, tagged("x"))).Changes(l.Changed())...); err != nil {
		t.Errorf("an admin's change on top: %v", err)
	}
}

func TestEscalation7AFormerManagerSignsOnAnOldEntry(t *testing.T) {
	before := withManagers(t)
	late := amend(t, before, jo, member(till, tagged("server")))
	withKim := amend(t, late, kim, member(theirs, named("pc-globex")))
	withdrawal, narrower := acmeMandate(), acmeMandate()
	withdrawal.Withdrawn, narrower.Tags = true, nil
	for how, l := range map[string]*trust.Log{
		"withdrawn": add(t, before, withdrawal, ann), "narrowed": add(t, before, narrower, ann), "revoked": revokeTechnician(t, before, jo, ann),
	} {
		for _, offered := range []*trust.Log{late, withKim} {
			if next, err := l.Amend(l, offered.Changes(l.Changed())...); next != l || !errors.Is(err, trust.ErrRevoked) {
				t.Errorf("%s: %v", how, err)
			}
		}
		entry := l.Draft(noon, device(newcomer, "pc-acme", of("acme", "desk")))
		entry.Revocations = nil
		if _, err := l.Append(sign(t, entry, jo)); err == nil {
			t.Errorf("%s: an approval was taken", how)
		}
	}
}

// A newcomer gets the entries first, and the changes when it knows already that their manager has left.
func TestWhatAManagerSignedInTimeStays(t *testing.T) {
	withdrawal := acmeMandate()
	withdrawal.Withdrawn = true
	l := amend(t, withManagers(t), jo, member(till, removed))
	l = add(t, revokeTechnician(t, l, jo, ann), withdrawal, ann)
	l = amend(t, l, kim, member(theirs, named("pc-globex")))
	fresh, err := trust.Open(l.Mesh(), l.Entries(0), l.Revocations())
	if err != nil {
		t.Fatal(err)
	}
	fresh = new(shelf).pack(t, fresh)
	if fresh, err = fresh.Amend(fresh, l.Changes(0)...); err != nil || !find(t, fresh, till).Removed {
		t.Errorf("the newcomer has %d of %d changes: %v", fresh.Changed(), l.Changed(), err)
	}
}

func TestEscalation8AManagerEnrolsDummies(t *testing.T) {
	l := withManagers(t)
	dummy := func(n int) *warrenDevice {
		return device(newcomer, fmt.Sprintf("pc-%d-acme", n), of("acme"), func(d *warrenDevice) {
			d.Key = fmt.Appendf(nil, "%032d", n)
			d.Ipv4 = []byte{100, 97, byte(1 + n/200), byte(1 + n%200)}
		})
	}
	for n := range trust.MaxApprovals {
		l = add(t, l, dummy(n), jo)
	}
	l = new(shelf).pack(t, l)
	deniedEntry(t, l, "one too many", dummy(trust.MaxApprovals))
	add(t, add(t, l, acmeMandate(), ann), dummy(trust.MaxApprovals), jo)
}

func TestAManagersClockEndsNobodysAccess(t *testing.T) {
	l := withManagers(t)
	next, err := l.Append(sign(t, l.Draft(noon.AddDate(50, 0, 0), device(newcomer, "pc-acme", of("acme"))), jo))
	if err != nil || !next.Signed().Equal(l.Signed()) {
		t.Errorf("the log's time has moved: %v", err)
	}
}

func TestALongLinkAdmitsUnconfirmedMachines(t *testing.T) {
	before := withManagers(t)
	admit := func(life time.Duration, tag string) (*trust.Log, error) {
		link := open(t, before, 5, ann, func(i *warrenv1.Invite) {
			i.NotAfter = noon.Add(life).Unix()
			i.Site, i.Tags = "", []string{tag}
		})
		return try(t, before, &warrenv1.Admission{Invite: link, Claim: claim(t, before, newcomer, "pc")}, hub)
	}
	for life, want := range map[time.Duration]bool{invite.MaxLifetime: false, invite.MaxLifetime + time.Second: true, invite.MaxLongLifetime: true} {
		if l, err := admit(life, "desk"); err != nil || find(t, new(shelf).pack(t, l), newcomer).Unconfirmed != want {
			t.Errorf("a link of %s: %v", life, err)
		}
	}
	l, err := admit(invite.MaxLongLifetime+time.Second, "desk")
	refused(t, "a longer link", l, err, trust.ErrInvalid)

	l, _ = admit(invite.MaxLongLifetime, "server")
	deniedChange(t, l, "with an unlisted tag", member(newcomer, confirmedBy("jo"), named("pc-acme")))
	l, _ = admit(invite.MaxLongLifetime, "desk")
	deniedChange(t, l, "under its own name", member(newcomer, confirmedBy("jo")))
	deniedChange(t, l, "as an admin", member(newcomer, confirmedBy("ann"), named("pc-acme")))
	if d := find(t, amend(t, l, jo, member(newcomer, confirmedBy("jo"), named("pc-acme"))), newcomer); d.Unconfirmed || d.Approver != "jo" {
		t.Errorf("the confirmed machine is %+v", d)
	}
	if _, err := l.Amend(l, signChange(t, l.DraftChange(noon, member(newcomer, gateway(true))), ann)); !errors.Is(err, trust.ErrInvalid) {
		t.Errorf("an unconfirmed gateway: %v", err)
	}
}
