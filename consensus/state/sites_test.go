package state_test

import (
	"encoding/hex"
	"fmt"
	"strings"
	"testing"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/consensus/command"
	"warren/consensus/state"
	"warren/consensus/state/statetest"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// paris adds a site with a route and a host to log.
func (w *world) paris(t *testing.T, log *trust.Log, host string) *warrenv1.MembersChanged {
	t.Helper()
	c := log.DraftChange(statetest.Epoch)
	c.Sites = []*warrenv1.SiteChange{{
		Site:   "Paris",
		Routes: []*warrenv1.RouteRecord{{Prefix: "192.168.1.0/24", Virtual: "198.18.0.0/24", Tags: []string{"office"}, Probes: []string{"192.168.1.1"}}},
		Hosts:  []*warrenv1.HostRecord{{Name: host, Address: "192.168.1.20", Mac: []byte{0, 1, 2, 3, 4, 5}}},
		Exit:   &warrenv1.ExitRecord{},
	}}
	s, err := trust.SignChange(c, w.Founder)
	if err != nil {
		t.Fatal(err)
	}
	return &warrenv1.MembersChanged{Changes: []*warrenv1.Statement{s}}
}

func TestSitesWaitForTheirFormat(t *testing.T) {
	w := &world{Mesh: statetest.New(t, "acme"), state: state.New()}
	old := w.Founding()
	old.Format = command.SitesSince - 1
	w.apply(old, 0, nil)
	change := w.paris(t, w.log(), "printer")
	w.apply(change, 0, state.ErrEarly)
	w.apply(&warrenv1.MembersChanged{Entries: w.log().Entries(1)}, 0, state.ErrEarly)
	w.apply(&warrenv1.FormatRaised{Format: command.SitesSince}, 0, nil)
	w.apply(change, 0, nil)
	again := state.New()
	if err := again.Unmarshal(bytesOf(t, w.state)); err != nil || len(again.Log().Sites()) != 1 {
		t.Errorf("the site did not survive a snapshot: %v", err)
	}
}

func TestEntriesAndChangesAreOneCommand(t *testing.T) {
	w := founded(t)
	w.apply(w.paris(t, w.log(), "printer"), 0, nil)
	inv := w.Invite(w.log(), 1)
	w.apply(inv, 0, nil)
	w.apply(w.Claim(w.log(), 1, 1, nil), 0, nil)
	w.apply(w.Append(w.log(), w.Record(w.log(), inv, 1, func(d *warrenv1.DeviceRecord) { d.Name = "printer" })), 0, state.ErrTaken)

	entries := w.Append(w.log(), w.Record(w.log(), inv, 1)).GetEntries()
	next, err := w.log().Append(entries...)
	if err != nil {
		t.Fatal(err)
	}
	bad, good := w.paris(t, next, "machine-1"), w.paris(t, next, "nas")
	bad.Entries, good.Entries = entries, entries
	w.apply(bad, 0, state.ErrTaken)
	if w.log().Len() == next.Len() {
		t.Error("the entry of a refused command stayed")
	}
	w.apply(good, 0, nil)
	w.same(good, 0)
}

func TestSitesInTheAuditLog(t *testing.T) {
	w := peopled(t)
	unchanged, first := w.log(), w.state.Snapshot().Audit().Size()
	w.apply(w.paris(t, w.log(), "printer"), 0, nil)
	hash := w.log().LastChange()
	w.apply(w.Change(w.log(), w.member(1, "", "prod")), 0, nil)
	log := w.state.Snapshot().Audit()
	var records [][]byte
	for i := range log.Size() {
		records = append(records, log.Record(i))
	}

	// Older members know no newer act, and accuse a record whose statement they lack.
	for _, raw := range records[first:] {
		if r, err := audit.Decode(raw); err != nil || r.GetAct() > warrenv1.AuditAct_AUDIT_ACT_MACHINE_CHANGED || r.GetStatement() != nil {
			t.Errorf("record %v, %v", r, err)
		}
	}
	// These words are under every controller's root: they cannot change.
	r, _ := audit.Decode(records[first])
	got := ""
	for _, v := range r.GetAfter() {
		got += v.GetName() + "=" + v.GetValue() + "\n"
	}
	if got != "routes=paris-lan tag:office 192.168.1.0/24 virtual 198.18.0.0/24 probe 192.168.1.1\n"+
		"hosts=printer 192.168.1.20 ssh 22 web 80 vnc 5900 mac 000102030405\nexit=paris-exit\nchange="+hex.EncodeToString(hash[:])+"\n" {
		t.Errorf("recorded as\n%s", got)
	}

	findings := func(held *trust.Log, records [][]byte) string {
		c := audit.Copy{Records: records, Checkpoint: audit.Checkpoint{Size: log.Size(), Root: log.Root()}}
		return fmt.Sprint(audit.Verify(c, audit.Held{Mesh: held.Mesh(), Log: held, Revision: w.state.Revision(), Name: identity.NodeID.Short}).Findings)
	}
	if got := findings(w.log(), records); got != "[]" {
		t.Errorf("the true log: %s", got)
	}
	if got := findings(w.log(), records[:first]); !strings.Contains(got, `no record of a change of site "Paris"`) {
		t.Errorf("a record dropped: %s", got)
	}
	if got := findings(unchanged, records); !strings.Contains(got, `site "Paris" was changed, and nobody signed that`) {
		t.Errorf("a record made up: %s", got)
	}
}
