package api

import (
	"bytes"
	"context"
	"regexp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/consensus/document"
	"warren/consensus/invite"
	"warren/consensus/trust"
	"warren/internal/fold"
	"warren/mesh/identity"
	"warren/node/directory"
	"warren/node/fault"
	"warren/node/proposer"
)

// auditFilter selects audit records by customer, person or machine. It must see every record,
// newest first, because it tracks machines back to the customers that they belonged to earlier.
//
// A record has actors and a target (its parties), and the values before and after the act. A label
// is a customer as written on a machine or invite, and a code is its normalised form.
type auditFilter struct {
	log trust.Shown // the trust log's machines and technicians
	// customers holds customer codes; nil selects all customers.
	customers []string
	person    string
	machine   []byte // a member's ID
	// host selects an adopted host, a named LAN address behind a gateway. It has no ID, so this is
	// the text that marks its sessions in a record's "cause".
	host string
	// customerLabels has the labels that log cannot supply: by ID for invites, for machines that
	// only asked to join and for machines before a move, by "site NAME" for sites, and by "secret NAME"
	// for secrets.
	customerLabels map[string]string
	// secretCustomer returns the customer that a secret has now.
	secretCustomer func(name string) string
	// words are those of a search, folded.
	words []string
}

// auditFilter returns the filter for req, or nil if req selects everything.
func (m *Member) auditFilter(ctx context.Context, req *warrenv1.ListAuditRequest) (*auditFilter, error) {
	if req.GetCustomer()+req.GetPerson()+req.GetMachine()+req.GetSearch() == "" {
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
	f.narrowTo([]string{code}, m.visibleLog(), ledger, func(name string) string {
		stored, _ := m.Documents.Read(ctx, document.Secret, &name) // an unknown secret is nobody's
		return stored.InForce().GetCustomer()
	})
	return f, err
}

// newAuditFilter returns a filter for the person and the machine in req, which it looks up in log.
func newAuditFilter(log trust.Shown, req *warrenv1.ListAuditRequest) (*auditFilter, error) {
	f := &auditFilter{log: log, customerLabels: map[string]string{}, words: fold.Words(req.GetSearch())}
	if name := req.GetPerson(); name != "" {
		t, ok := f.log.TechnicianByName(name)
		if !ok {
			return nil, fault.New(fault.NotFound, "no technician %.70q in this mesh", name).Try("warren technicians").Says(fault.NoSuchName, name)
		}
		f.person = t.Name
	}

	if name := req.GetMachine(); name != "" {
		if h, _ := directory.FindHost(f.log, name); h != nil {
			f.host = "host " + h.String() + " ("
		} else if d, err := directory.Find(f.log, name); err == nil {
			f.machine = d.ID[:]
		} else {
			return nil, err
		}
	}
	return f, nil
}

// narrowTo restricts the filter to the customers with these codes. whole is the unfiltered trust
// log, and ledger has the invites and the requests to join.
func (f *auditFilter) narrowTo(codes []string, whole trust.Shown, ledger *warrenv1.LedgerResponse, secretCustomer func(string) string) {
	f.customers = codes
	f.secretCustomer = secretCustomer
	f.log = whole

	for _, s := range ledger.GetInvites() {
		if inv, err := invite.Read(s, f.log.Mesh()); err == nil {
			f.customerLabels[string(inv.ID[:])] = inv.Customer
		}
	}

	// A machine that only asked to join belongs to the customer of its invite.
	for _, stored := range ledger.GetClaims() {
		var c warrenv1.Claim
		if proto.Unmarshal(stored.GetClaim().GetPayload(), &c) != nil {
			continue
		}
		id := identity.NodeIDOf(c.GetNode())
		if _, member := f.log.Device(id); !member {
			f.customerLabels[string(id[:])] = f.customerLabels[string(c.GetInvite())]
		}
	}
}

// auditCustomer resolves name to a customer code. It also finds a former customer, through the
// records of its revoked machines.
func (m *Member) auditCustomer(ctx context.Context, name string) (string, error) {
	code, err := m.Records.Customer(ctx, name)
	if fault.KindOf(err) == fault.NotFound {
		for d := range m.visibleLog().Devices() {
			if code := identity.CustomerCode(d.Customer); code != "" && code == identity.CustomerCode(name) {
				return code, nil
			}
		}
	}
	return code, err
}

// matches reports whether the filter selects r, which must be in display form (audit.Shown). It
// leaves the search to hasWords.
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
		// A session's record has a signed note, which names the machine that the session came from.
		var note warrenv1.Note
		_ = proto.Unmarshal(r.GetNote().GetPayload(), &note) // a record without a note has no origin
		return bytes.Equal(note.GetFrom(), f.machine) ||
			slices.ContainsFunc(parties, func(p *warrenv1.AuditParty) bool { return bytes.Equal(p.GetId(), f.machine) })
	}
	return true
}

// hasWords reports whether r has every word of the search.
func (f *auditFilter) hasWords(r *warrenv1.AuditRecord) bool {
	if len(f.words) == 0 {
		return true
	}

	parts := []string{audit.Word(r.GetAct()), r.GetReason(), r.GetTarget().GetName()}
	for _, actor := range r.GetActors() {
		parts = append(parts, actor.GetName())
	}
	for _, v := range slices.Concat(r.GetBefore(), r.GetAfter()) {
		parts = append(parts, v.GetName(), v.GetValue())
	}
	return fold.HasAll(strings.Join(parts, "\n"), f.words)
}

func (f *auditFilter) isPerson(p *warrenv1.AuditParty) bool {
	return p.GetKind() == warrenv1.AuditPartyKind_AUDIT_PARTY_KIND_TECHNICIAN && p.GetName() == f.person
}

// matchesCustomer reports whether r concerns a selected customer. A move concerns both customers.
func (f *auditFilter) matchesCustomer(r *warrenv1.AuditRecord) bool {
	if code, ok := f.customerOfNote(r); ok {
		return slices.Contains(f.customers, code)
	}

	before := valueOf(r.GetBefore(), "customer")
	after := valueOf(r.GetAfter(), "customer")
	target := r.GetTarget()
	labels := []string{before, after}
	id := target.GetId()

	switch target.GetKind() {
	case warrenv1.AuditPartyKind_AUDIT_PARTY_KIND_MACHINE, warrenv1.AuditPartyKind_AUDIT_PARTY_KIND_INVITE:
		label, known := f.customerLabels[string(id)]
		if !known && len(id) == len(identity.NodeID{}) {
			d, _ := f.log.Device(identity.NodeID(id))
			label = d.Customer
		}
		if r.GetAct() == warrenv1.AuditAct_AUDIT_ACT_MACHINE_CHANGED && before != after {
			// The machine moved here, so the older records belong to its previous customer.
			label = before
			f.customerLabels[string(id)] = before
		}
		labels = append(labels, label)
	case warrenv1.AuditPartyKind_AUDIT_PARTY_KIND_SITE:
		labels = append(labels, f.customerOfSite(target.GetName()))
	case warrenv1.AuditPartyKind_AUDIT_PARTY_KIND_DOCUMENT:
		if code, ok := strings.CutPrefix(target.GetName(), document.Customer+" "); ok {
			labels = append(labels, code)
		}
		if strings.HasPrefix(target.GetName(), document.Secret+" ") { // for the notes before it
			f.customerLabels[target.GetName()] = after
		}
	default: // other targets have no customer
	}

	return slices.ContainsFunc(labels, func(label string) bool { return slices.Contains(f.customers, identity.CustomerCode(label)) })
}

// secretInCause finds the name of the secret in the cause of a note about one.
var secretInCause = regexp.MustCompile(`\bsecret \S+`)

// customerOfNote returns the customer of a note that is not about the machine that signed it, and
// whether r has such a note. A note about a secret may name no customer. The secret's is then added to r.
func (f *auditFilter) customerOfNote(r *warrenv1.AuditRecord) (code string, ok bool) {
	if r.GetNote() == nil || r.GetAct() == warrenv1.AuditAct_AUDIT_ACT_SESSION_REFUSED { // anybody can claim a verb
		return "", false
	}
	if code = valueOf(r.GetAfter(), "customer"); code != "" {
		return code, true
	}

	switch valueOf(r.GetAfter(), "verb") {
	case "assist", "passkey": // a technician's own machine notes these, about a guest or a phone
		return "", true
	case document.Secret:
		key := secretInCause.FindString(valueOf(r.GetAfter(), "cause"))
		code, known := f.customerLabels[key]
		if !known && key != "" {
			code = f.secretCustomer(strings.TrimPrefix(key, document.Secret+" "))
			f.customerLabels[key] = code
		}
		if code != "" {
			r.After = append(r.After, &warrenv1.AuditValue{Name: "customer", Value: code})
		}
		return code, true
	}
	return "", false
}

// customerOfSite derives a site's customer from its name (CODE/SITE), or else from its gateways,
// preferring one that is not revoked.
func (f *auditFilter) customerOfSite(site string) string {
	if code, _, ok := strings.Cut(site, "/"); ok && slices.Contains(f.customers, code) {
		return code
	}

	key := "site " + site
	label := trust.SiteLabel(site)
	if _, known := f.customerLabels[key]; !known {
		f.customerLabels[key] = ""
		for d := range f.log.Devices() {
			isSiteGateway := d.IsGateway() && trust.SiteLabel(d.Site) == label
			if isSiteGateway && (!d.Revoked || f.customerLabels[key] == "") {
				f.customerLabels[key] = d.Customer
			}
		}
	}
	return f.customerLabels[key]
}

func valueOf(values []*warrenv1.AuditValue, name string) string {
	for _, v := range values {
		if v.GetName() == name {
			return v.GetValue()
		}
	}
	return ""
}
