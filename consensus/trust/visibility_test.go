package trust_test

import (
	"fmt"
	"strings"
	"testing"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
)

// sees is a Visibility of one customer, and of the machine with a name.
type sees struct{ customer, peer string }

func (v sees) Customer(label string) bool { return label == "" || label == v.customer }

func (v sees) Device(d trust.Device) bool { return v.Customer(d.Customer) || d.Name == v.peer }

func TestOnlyLeavesOtherCustomersOut(t *testing.T) {
	of := func(customer string) func(*warrenv1.MemberChange) {
		return func(m *warrenv1.MemberChange) { m.Customer = &customer }
	}
	l := add(t, branches(t), device(ben+100, "laptop"), ann)
	l = amend(t, l, ann, member(box, of("globex"), named("router")), member(ben+100, of("globex")), member(hub, of("globex"), tagged("rack")), member(cam, of("acme")))
	list := func(l trust.Shown) string {
		var out []string
		for d := range l.Devices() {
			out = append(out, fmt.Sprint(d.Name, "/", d.Customer, d.Tags))
		}
		for _, s := range l.Sites() {
			out = append(out, s.Name)
		}
		for _, t := range l.Technicians() {
			out = append(out, t.Name)
		}
		return strings.Join(out, " ")
	}
	for v, want := range map[sees]string{
		{customer: "globex"}:               "hub/globex[rack] laptop/globex[] router/globex[till] Bern Lyon ann ben",
		{customer: "acme"}:                 "cam/acme[] hub/[] Lyon ann",
		{customer: "acme", peer: "router"}: "cam/acme[] hub/[] router/globex[till] Bern Lyon ann",
	} {
		if got := list(l.Only(v)); got != want {
			t.Errorf("%+v is shown %s, want %s", v, got, want)
		}
	}

	part, router := l.Only(sees{customer: "acme"}), find(t, l, box)
	for what, found := range map[string]func(trust.Records) bool{
		"name":        func(l trust.Records) bool { _, ok := l.DeviceByName("router"); return ok },
		"former name": func(l trust.Records) bool { _, ok := l.FormerlyNamed("box"); return ok },
		"all names":   func(l trust.Records) bool { return l.Names()[router.ID] != nil },
		"key":         func(l trust.Records) bool { _, ok := l.DeviceByKey(router.Key); return ok },
		"address":     func(l trust.Records) bool { _, ok := l.DeviceByAddress(router.IPv4); return ok },
		"site":        func(l trust.Records) bool { _, ok := l.Site("bern"); return ok },
		"gateways":    func(l trust.Records) bool { return len(l.Gateways("bern")) > 0 },
		"technician":  func(l trust.Records) bool { _, ok := l.TechnicianByName("ben"); return ok },
	} {
		if !found(l) || found(part) {
			t.Errorf("by %s, the whole log finds it: %t, and the part: %t", what, found(l), found(part))
		}
	}
	if _, shown := revokeNode(t, l, box, ann).Only(sees{customer: "acme"}).Site("bern"); shown {
		t.Error("a site is shown once its gateway is revoked")
	}
}
