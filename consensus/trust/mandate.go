package trust

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
	"slices"
	"strings"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

// Limits of a mandate.
const (
	// MaxApprovals is how many machines a manager can admit before an admin has to sign the mandate
	// again.
	MaxApprovals = 1000
	// MaxChanges is the same limit for changes of machines, including confirmations and removals.
	MaxChanges = 10_000
	// MaxMandateSites bounds the sites of a mandate.
	MaxMandateSites = 256
	// MaxManagedCode bounds the customer's code, which has to leave room for names that end in it.
	MaxManagedCode = 48
)

// Mandate is an admin-signed log entry that makes a technician the manager of one customer: they
// may then admit and edit that customer's devices without an admin. A later mandate for the same
// technician and customer replaces or withdraws it. Its slices are shared, and must not be changed.
type Mandate struct {
	// Customer is the customer's code: the canonical form ("acme") of the free-text label ("ACME")
	// that records carry.
	Customer string
	// Tags lists the tags that the manager may assign.
	Tags []string
	// Sites lists the sites that the manager may assign.
	Sites []string
	// LongerCodes are the codes of other customers that end in this customer's code, such as
	// big-acme for acme. The manager may not assign names that end in them.
	LongerCodes []string
	// Sequence is the position of the mandate's entry in the log.
	Sequence uint64

	withdrawn bool // this entry only ends the mandate before it
	approvals int  // how many machines were admitted under this mandate
}

// OutsideMandate is an ErrUnauthorised. Its text says what a manager may not do, and names nothing
// of another customer.
type OutsideMandate string

func (e OutsideMandate) Error() string { return string(e) }

func (OutsideMandate) Unwrap() error { return ErrUnauthorised }

func outsideMandate(format string, args ...any) error {
	return OutsideMandate(fmt.Sprintf(format, args...))
}

// CheckName refuses a name that the manager may not assign. A machine that takes a free name
// inherits the grants that mention it, so each customer's names end in its own code.
func (m Mandate) CheckName(name string) error {
	if !strings.HasSuffix(name, "-"+m.Customer) {
		return outsideMandate("a name that a manager gives has to end in -%s, like %s", m.Customer, m.Suffixed(name))
	}
	if slices.ContainsFunc(m.LongerCodes, func(code string) bool { return strings.HasSuffix("-"+name, "-"+code) }) {
		return outsideMandate("the name %.70q is not available", name)
	}
	return nil
}

// Suffixed returns name with the customer's code appended, unless it already ends in the code.
func (m Mandate) Suffixed(name string) string {
	return identity.Suffixed(strings.TrimSuffix(name, "-"+m.Customer), "-"+m.Customer)
}

// CheckLabels refuses tags or a site that the mandate does not list. The empty site is allowed.
func (m Mandate) CheckLabels(tags []string, site string) error {
	for _, tag := range tags {
		if !slices.Contains(m.Tags, tag) {
			return outsideMandate("the mandate for %s does not list the tag %.70q", m.Customer, tag)
		}
	}
	if site != "" && !slices.Contains(m.Sites, site) {
		return outsideMandate("the mandate for %s does not list the site %.130q", m.Customer, site)
	}
	return nil
}

// Mandate finds the technician's mandate for the customer with a label.
func (t Technician) Mandate(label string) (Mandate, bool) {
	for _, m := range t.Mandates {
		if identity.SameCustomer(m.Customer, label) {
			return m, true
		}
	}
	return Mandate{}, false
}

// Manages reports whether the technician has a mandate for the customer with a label.
func (t Technician) Manages(label string) bool {
	_, ok := t.Mandate(label)
	return ok
}

// Managed lists the codes of the customers that the technician manages, sorted.
func (t Technician) Managed() (codes []string) {
	for _, m := range t.Mandates {
		codes = append(codes, m.Customer)
	}
	return codes
}

// Mandates returns a technician's mandates that no admin has withdrawn or replaced, sorted by
// customer. Unlike Technician.Mandates, it also lists the mandates of a revoked technician.
func (l *Log) Mandates(key []byte) []Mandate { return l.mandatesAt(key, l.Len()) }

// MandatesEver lists all mandates that a technician has ever had for a customer, oldest first.
func (l *Log) MandatesEver(key []byte, label string) []Mandate {
	all := slices.Collect(valuesUnder(l.mandates, mandateKeyPrefix(key, identity.CustomerCode(label))))
	return slices.DeleteFunc(all, func(m Mandate) bool { return m.withdrawn })
}

// mandatesAt returns the technician's mandates that were in force at the entry with that sequence.
func (l *Log) mandatesAt(key []byte, entry uint64) (out []Mandate) {
	if l.mandates.len() == 0 || len(key) != ed25519.PublicKeySize {
		return nil
	}

	// Mandates are sorted by customer and then by sequence, so each replaces its predecessor in
	// out.
	for m := range valuesUnder(l.mandates, key) {
		if m.Sequence > entry {
			continue
		}
		if last := len(out) - 1; last >= 0 && out[last].Customer == m.Customer {
			out = out[:last]
		}
		if !m.withdrawn {
			out = append(out, m)
		}
	}
	return out
}

// mandateKeyPrefix returns the prefix, in Log.mandates, of one technician's mandates for one
// customer.
func mandateKeyPrefix(key []byte, code string) []byte {
	return slices.Concat(key, []byte(code), []byte{0})
}

func (w *writer) putMandate(key []byte, m Mandate) {
	w.mandates = w.mandates.with(append(mandateKeyPrefix(key, m.Customer), sequenceKey(m.Sequence)...), m)
}

// applyMandate checks and stores a mandate that admins have signed.
func (w *writer) applyMandate(r *warrenv1.MandateRecord) error {
	m := Mandate{
		Customer: r.GetCustomer(), Tags: r.GetTags(), Sites: r.GetSites(), LongerCodes: r.GetLongerCodes(),
		Sequence: w.entry.GetSequence(), withdrawn: r.GetWithdrawn(),
	}

	t, known := w.technicians.get(r.GetTechnician())
	validSite := func(site string) bool { return site != "" && identity.ValidText(site, MaxText) }
	switch {
	case !known:
		return fmt.Errorf("%w: a mandate for a key that is no technician's", ErrInvalid)
	case t.Admin:
		return fmt.Errorf("%w: %s is an admin, and manages every customer already", ErrInvalid, t.Name)
	case t.ServiceAccount:
		return fmt.Errorf("%w: %s is a service account, which cannot be a manager", ErrInvalid, t.Name)
	case !t.NotAfter.IsZero():
		return fmt.Errorf("%w: %s was let in for a time, and as a manager could let machines in for good", ErrInvalid, t.Name)
	case !m.withdrawn && w.folded.has(kindTechnician, t.Key): // revoked in the chain
		return fmt.Errorf("%w: technician %s", ErrRevoked, t.Name)
	case !identity.ValidName(m.Customer) || identity.CustomerCode(m.Customer) != m.Customer || len(m.Customer) > MaxManagedCode:
		return fmt.Errorf("%w: a manager's customer needs a code of at most %d characters", ErrInvalid, MaxManagedCode)
	case len(m.Sites) > MaxMandateSites || !allValidAndDistinct(m.Sites, validSite):
		return fmt.Errorf("%w: a mandate lists at most %d different sites", ErrInvalid, MaxMandateSites)
	case !allValidAndDistinct(m.LongerCodes, identity.ValidName) || len(r.GetLastChange()) != len(w.changes.head):
		return fmt.Errorf("%w: a mandate with a malformed code or hash", ErrInvalid)
	}
	if err := checkTags(m.Tags); err != nil {
		return err
	}

	w.providerRecords = true
	w.putMandate(t.Key, m)

	// The record names the newest signed edit of machines that the admins knew. That edit and the
	// ones before it stay acceptable even if their signer loses the right to sign.
	w.vouchedChanges = w.vouchedChanges.with(bytes.Clone(r.GetLastChange()), struct{}{})
	return nil
}

// HasProviderRecords reports whether the log has a mandate, or a machine that a long-lived invite
// link has admitted. Such a log needs format 13.
func (l *Log) HasProviderRecords() bool { return l.providerRecords }
