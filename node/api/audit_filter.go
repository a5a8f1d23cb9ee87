package api

import (
	"bytes"
	"context"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/document"
	"warren/consensus/invite"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/directory"
	"warren/node/fault"
	"warren/node/proposer"
)

// auditFilter selects audit records by customer, person or machine. It must see every record,
// newest first, because it tracks machines back to the customers that they belonged to earlier.
type auditFilter struct {
	log trust.Shown
	// customers holds customer codes; nil selects all customers.
	customers []string
	person    string
	// machine is a member's ID. host is the text that marks the sessions on an adopted host.
	machine []byte
	host    string
	// labels maps IDs to customers: for invites, for machines that only asked to join, and for
	// machines as they were before a move.
	labels map[string]string
}

// auditFilter returns the filter for req, or nil if req selects everything.
func (m *Member) auditFilter(ctx context.Context, req *warrenv1.ListAuditRequest) (*auditFilter, error) {
	if req.GetCustomer() == "" && req.GetPerson() == "" && req.GetMachine() == "" {
		return nil, nil
	}

	f, err := newAuditFilter(m.visibleLog(), req)
	if err != nil || req.GetCustomer() == "" {
		return f, err
	}

	code, err := m.auditCustomer(ctx, req.GetCustomer())
	if err != nil {
		return nil, err
	}
	ledger, err := m.Proposer.Ledger(ctx, proposer.AllClaims)
	f.narrowTo([]string{code}, m.visibleLog(), ledger)
	return f, err
}

// newAuditFilter returns a filter for the person and the machine in req, which it looks up in log.
func newAuditFilter(log trust.Shown, req *warrenv1.ListAuditRequest) (*auditFilter, error) {
	f := &auditFilter{log: log, labels: map[string]string{}}
	if name := req.GetPerson(); name != "" {
		t, ok := f.log.TechnicianByName(name)
		if !ok {
			return nil, fault.New(fault.NotFound, "no technician %.70q in this mesh", name).Try("warren technicians")
		}
		f.person = t.Name
	}

	if word := req.GetMachine(); word != "" {
		if h, _ := directory.FindHost(f.log, word); h != nil {
			f.host = "host " + h.String() + " ("
		} else if d, err := directory.Find(f.log, word); err == nil {
			f.machine = d.ID[:]
		} else {
			return nil, err
		}
	}
	return f, nil
}

// narrowTo restricts the filter to the customers with these codes. whole is the unfiltered trust
// log, and ledger has the invites and the requests to join.
func (f *auditFilter) narrowTo(codes []string, whole trust.Shown, ledger *warrenv1.LedgerResponse) {
	f.customers = codes
	f.log = whole

	for _, s := range ledger.GetInvites() {
		if inv, err := invite.Read(s, f.log.Mesh()); err == nil {
			f.labels[string(inv.ID[:])] = inv.Customer
		}
	}

	for _, stored := range ledger.GetClaims() {
		var c warrenv1.Claim
		if proto.Unmarshal(stored.GetClaim().GetPayload(), &c) != nil {
			continue
		}
		id := identity.NodeIDOf(c.GetNode())
		if _, member := f.log.Device(id); !member {
			f.labels[string(id[:])] = f.labels[string(c.GetInvite())]
		}
	}
}

// auditCustomer resolves word to a customer code. It also finds a former customer, through the
// records of its revoked machines.
func (m *Member) auditCustomer(ctx context.Context, word string) (string, error) {
	code, err := m.Records.Customer(ctx, word)
	if err != nil {
		for d := range m.visibleLog().Devices() {
			if code := identity.CustomerCode(d.Customer); code != "" && code == identity.CustomerCode(word) {
				return code, nil
			}
		}
	}
	return code, err
}

// matches reports whether the filter selects r, which must come from audit.Shown.
func (f *auditFilter) matches(r *warrenv1.AuditRecord) bool {
	parties := append(slices.Clip(r.GetActors()), r.GetTarget())
	switch {
	case f.customers != nil && !f.matchesCustomer(r): // first, since it has to see every record
		return false
	case f.person != "" && !slices.ContainsFunc(parties, f.isPerson):
		return false
	case f.host != "":
		return strings.Contains(valueOf(r.GetAfter(), "cause"), f.host)
	case f.machine != nil:
		var note warrenv1.Note
		_ = proto.Unmarshal(r.GetNote().GetPayload(), &note) // a record without a note has no origin
		return bytes.Equal(note.GetFrom(), f.machine) ||
			slices.ContainsFunc(parties, func(p *warrenv1.AuditParty) bool { return bytes.Equal(p.GetId(), f.machine) })
	}
	return true
}

func (f *auditFilter) isPerson(p *warrenv1.AuditParty) bool {
	return p.GetKind() == warrenv1.AuditPartyKind_AUDIT_PARTY_KIND_TECHNICIAN && p.GetName() == f.person
}

// matchesCustomer reports whether r concerns a selected customer. A move concerns both customers.
func (f *auditFilter) matchesCustomer(r *warrenv1.AuditRecord) bool {
	before := valueOf(r.GetBefore(), "customer")
	after := valueOf(r.GetAfter(), "customer")
	target := r.GetTarget()
	labels := []string{before, after}
	id := target.GetId()

	switch target.GetKind() {
	case warrenv1.AuditPartyKind_AUDIT_PARTY_KIND_MACHINE, warrenv1.AuditPartyKind_AUDIT_PARTY_KIND_INVITE:
		label, known := f.labels[string(id)]
		if !known && len(id) == len(identity.NodeID{}) {
			d, _ := f.log.Device(identity.NodeID(id))
			label = d.Customer
		}
		if r.GetAct() == warrenv1.AuditAct_AUDIT_ACT_MACHINE_CHANGED && before != after {
			label = before
			f.labels[string(id)] = before
		}
		labels = append(labels, label)
	case warrenv1.AuditPartyKind_AUDIT_PARTY_KIND_SITE:
		labels = append(labels, f.customerOfSite(target.GetName()))
	case warrenv1.AuditPartyKind_AUDIT_PARTY_KIND_DOCUMENT:
		if code, ok := strings.CutPrefix(target.GetName(), document.Customer+" "); ok {
			labels = append(labels, code)
		}
	default:
	}

	return slices.ContainsFunc(labels, func(label string) bool { return slices.Contains(f.customers, identity.CustomerCode(label)) })
}

// customerOfSite derives a site's customer from its name, or else from its current gateways.
func (f *auditFilter) customerOfSite(site string) string {
	if code, _, ok := strings.Cut(site, "/"); ok && slices.Contains(f.customers, code) {
		return code
	}

	key := "site " + site
	label := trust.SiteLabel(site)
	if _, known := f.labels[key]; !known {
		f.labels[key] = ""
		for d := range f.log.Devices() {
			isSiteGateway := d.IsGateway() && trust.SiteLabel(d.Site) == label
			if isSiteGateway && (!d.Revoked || f.labels[key] == "") {
				f.labels[key] = d.Customer
			}
		}
	}
	return f.labels[key]
}

func valueOf(values []*warrenv1.AuditValue, name string) string {
	for _, v := range values {
		if v.GetName() == name {
			return v.GetValue()
		}
	}
	return ""
}
