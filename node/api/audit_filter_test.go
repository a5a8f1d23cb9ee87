package api

import (
	"context"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/mesh/identity"
	"warren/node/caller"
)

// meshPages is pages with checkpoints of a real mesh.
type meshPages struct {
	pages
	mesh identity.MeshID
}

func (p *meshPages) Records(_ context.Context, req *warrenv1.RecordsRequest) (*warrenv1.RecordsResponse, error) {
	c, err := audit.SignCheckpoint(p.log, p.mesh, p.key, time.Now())
	out := &warrenv1.RecordsResponse{Checkpoint: c.Statement}
	p.asked++
	pageOfRecords(out, p.log, req)
	return out, err
}

func TestNarrowedAuditReadsBackUntilTheLimit(t *testing.T) {
	w := newWorld(t)
	moved := w.Device("moved", "moved", func(r *warrenv1.DeviceRecord) { r.Customer = "globex" })
	w.Device("other", "other", func(r *warrenv1.DeviceRecord) { r.Customer = "ACME" })
	p := &meshPages{pages: pages{key: w.Node("hub")}, mesh: w.Log().Mesh()}
	for n := range uint64(2*auditPage + 500) {
		r := &warrenv1.AuditRecord{Sequence: n, Time: int64(n + 1), Act: warrenv1.AuditAct_AUDIT_ACT_SESSION_OPENED, Target: audit.Machine(w.Log(), w.Self)}
		if n%1000 == 0 {
			r.Target = audit.Machine(w.Log(), moved.ID)
		}
		if n == 2000 {
			r.Act = warrenv1.AuditAct_AUDIT_ACT_MACHINE_CHANGED
			r.Before, r.After = []*warrenv1.AuditValue{{Name: "customer", Value: "ACME"}}, []*warrenv1.AuditValue{{Name: "customer", Value: "globex"}}
		}
		p.log = p.log.Append(audit.Encode(r))
	}
	m := w.member()
	m.Audit.Ways = func() []Way { return []Way{{Node: p.key.ID(), WitnessServiceClient: p, Close: func() {}}} }
	for what, test := range map[string]struct {
		ask   *warrenv1.ListAuditRequest
		want  []uint64
		pages int
	}{
		"the former customer": {&warrenv1.ListAuditRequest{Customer: "acme"}, []uint64{0, 1000, 2000}, 3},
		"the present one":     {&warrenv1.ListAuditRequest{Customer: "Globex"}, []uint64{2000, 3000, 4000}, 3},
		"with a limit":        {&warrenv1.ListAuditRequest{Customer: "acme", Limit: 2}, []uint64{1000, 2000}, 2},
		"a machine, since":    {&warrenv1.ListAuditRequest{Machine: "moved", Since: 1002}, []uint64{2000, 3000, 4000}, 2},
		"a machine, lately":   {&warrenv1.ListAuditRequest{Machine: "moved", Since: 3500}, []uint64{4000}, 2},
		"nothing of a person": {&warrenv1.ListAuditRequest{Person: "owner"}, nil, 3},
	} {
		p.asked = 0
		out, err := auditService{}.List(withMember(caller.As(t.Context(), 0), m), test.ask)
		var got []uint64
		for _, r := range out.GetRecords() {
			got = append(got, r.GetSequence())
		}
		if err != nil || !slices.Equal(got, test.want) || p.asked > test.pages || out.GetHashesOnly() != 0 {
			t.Errorf("%s: %v in %d pages, want %v in %d: %v", what, got, p.asked, test.want, test.pages, err)
		}
	}
}

func TestANoteIsFiledUnderTheCustomerOfWhatItIsAbout(t *testing.T) {
	w := newWorld(t)
	laptop := w.Device("laptop", "laptop", func(r *warrenv1.DeviceRecord) { r.Customer = "acme" })
	note := func(verb, cause string) *warrenv1.AuditRecord {
		return &warrenv1.AuditRecord{
			Act: warrenv1.AuditAct_AUDIT_ACT_SESSION_NOTED, Target: audit.Machine(w.Log(), laptop.ID), Note: &warrenv1.Statement{},
			After: []*warrenv1.AuditValue{{Name: "verb", Value: verb}, {Name: "cause", Value: cause}},
		}
	}
	deletion := &warrenv1.AuditRecord{
		Target: &warrenv1.AuditParty{Kind: warrenv1.AuditPartyKind_AUDIT_PARTY_KIND_DOCUMENT, Name: "secret vpn"},
		After:  []*warrenv1.AuditValue{{Name: "customer", Value: "acme"}},
	}
	newestFirst := []*warrenv1.AuditRecord{
		0: note("shell", "ended"),
		1: note("files", audit.MarkCustomer("globex", "")),
		2: note("assist", "the link was not used"),
		3: note("passkey", "added"),
		4: note("secret", "opened secret ours"),
		5: note("secret", "opened secret vpn"),
		6: deletion, // of an earlier secret with that name
		7: note("secret", "passed a share of secret vpn to ben"),
	}

	for customer, want := range map[string][]int{"acme": {0, 6, 7}, "globex": {1, 5}} {
		log := w.Log().Unfiltered()
		f, _ := newAuditFilter(log, nil)
		f.narrowTo([]string{customer}, log, nil, func(name string) string { return map[string]string{"vpn": "globex"}[name] })
		var got []int
		for i, r := range newestFirst {
			if f.matches(audit.Shown(proto.CloneOf(r))) {
				got = append(got, i)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s has the records %v, want %v", customer, got, want)
		}
	}
}
