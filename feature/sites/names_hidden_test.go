package sites

import (
	"context"
	"crypto/sha256"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/net/dns/dnsmessage"

	warrenv1 "warren/api/warren/v1"
	"warren/feature/sites/resolver"
	"warren/internal/testing/waittest"
)

func TestOtherCustomersLeaveTheHostsFile(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	of := func(customer, role, site string) func(*warrenv1.DeviceRecord) {
		return func(r *warrenv1.DeviceRecord) {
			r.Customer = customer
			r.Roles = []string{role}
			r.Site = site
		}
	}
	machine := w.Host.Machine
	machine.ID = w.Device("till", "till", of("acme", "device", "")).ID
	w.Device("scales", "scales", of("ACME", "device", ""))
	w.Device("zebra-gw", "zebra-gw", of("zebra", "gateway", "Zebra Works"))
	w.Change(nil, &warrenv1.SiteChange{
		Site: "Zebra Works", Routes: []*warrenv1.RouteRecord{{Prefix: "192.168.1.0/24", Virtual: "198.18.0.0/24"}},
		Hosts: []*warrenv1.HostRecord{{Name: "printer", Address: "192.168.1.9"}},
	})

	path := filepath.Join(t.TempDir(), "hosts")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	hosts := func() string { text, _ := os.ReadFile(path); return string(text) }
	st := &Sites{machine: &machine}
	st.names = resolver.NewPublisher(resolver.Config{Want: resolver.Hosts, Device: "none", Hosts: resolver.HostsFile{Path: path, Node: machine.ID}, Log: machine.Log}, w.Log().Unfiltered())
	part, ended := st.namesPart(), make(chan error)
	ctx, stop := context.WithCancel(t.Context())
	go func() { ended <- part.Run(ctx) }()
	defer func() { stop(); <-ended }()
	waittest.Until(t, "a mesh without boundaries has all names", func() bool { return strings.Contains(hosts(), "printer.zebra-works") })

	text := []byte(`{"customers": {"acme": {}, "zebra": {}}}`)
	_, revision := w.Log().Policy()
	hash := sha256.Sum256(text)
	w.Merge(&warrenv1.View{FromSequence: w.Log().Len(), Entries: []*warrenv1.Statement{w.Sign(&warrenv1.PolicyRecord{Hash: hash[:], Revision: revision + 1})}, Policy: text})
	if err := part.Apply(w.View.Now(), w.Plan); err != nil {
		t.Fatal(err)
	}
	waittest.Until(t, "zebra's names are gone, and acme's and the controller's stay", func() bool {
		now := hosts()
		return !strings.Contains(now, "zebra") && strings.Contains(now, "scales.") && strings.Contains(now, "hub.")
	})
}

func TestAClientIsNotToldTheNamesThatOnlyItsGatewayMaySee(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	of := func(customer string) func(*warrenv1.DeviceRecord) {
		return func(r *warrenv1.DeviceRecord) { r.Customer = customer }
	}
	phone := w.Device("phone", "phone", of("acme"))
	w.Device("till", "till", of("acme"))
	w.Device("zebra-srv", "zebra-srv", of("zebra"))
	text := []byte(`{"customers": {"acme": {}, "zebra": {}}}`)
	_, revision := w.Log().Policy()
	hash := sha256.Sum256(text)
	w.Merge(&warrenv1.View{FromSequence: w.Log().Len(), Entries: []*warrenv1.Statement{w.Sign(&warrenv1.PolicyRecord{Hash: hash[:], Revision: revision + 1})}, Policy: text})

	st := &Sites{machine: &w.Host.Machine} // an admin works from it, so it sees every customer
	for name, want := range map[string]dnsmessage.RCode{"till": dnsmessage.RCodeSuccess, "zebra-srv": dnsmessage.RCodeNameError} {
		question := dnsmessage.Question{Name: dnsmessage.MustNewName(name + "." + st.machine.MeshName + ".internal."), Type: dnsmessage.TypeA, Class: dnsmessage.ClassINET}
		query, err := (&dnsmessage.Message{Questions: []dnsmessage.Question{question}}).Pack()
		if err != nil {
			t.Fatal(err)
		}
		if header, err := new(dnsmessage.Parser).Start(st.answerClientDNS(phone.ID, query)); err != nil || header.RCode != want {
			t.Errorf("%s: got %v, %v; want %v", name, header.RCode, err, want)
		}
	}
}
