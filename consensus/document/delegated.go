package document

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/consensus/trust"
)

// Some kinds of document that only admins write are delegable: a manager may write them too. A
// manager is a technician with a mandate, an admin's signed permission to look after one customer.
// These kinds are that customer's alert settings, its accepted vulnerabilities, and its sources: the
// switches, brokers and other things that warren polls.

// The kinds that hold a customer's own alert settings, under the customer's code.
const (
	CustomerThresholds = "customer-thresholds"
	CustomerReceivers  = "customer-receivers"
)

const (
	// managersSince is the first format of Raft commands with managers.
	managersSince = 13
	// maxPerManager limits the bytes that one manager takes of a quota, so that they cannot use up
	// the space of other customers.
	maxPerManager = 1 << 20
	// maxDocumentsPerManager limits the number of a manager's documents for the same reason.
	maxDocumentsPerManager = 1000
)

// DelegatedTo reports whether a technician may write, replace or delete this version of a document
// as a manager.
func (v *Version) DelegatedTo(t trust.Technician) bool {
	return slices.ContainsFunc(t.Mandates, v.coveredBy)
}

// coveredBy reports whether a mandate covers the version. It must be of a delegable kind, belong to
// the mandate's customer, and never expire unless it is an acceptance.
func (v *Version) coveredBy(m trust.Mandate) bool {
	switch {
	case !v.kind.Delegable || v.Customer != m.Customer:
		return false
	case v.Kind == Acceptance:
		return true
	case v.Expires != 0:
		return false
	case v.Kind == SearchAlert: // controllers evaluate it only for the customer's devices
		return true
	case v.Kind != Source: // alert settings are named by the customer's code
		return v.Name == m.Customer
	case v.Deleted: // a deletion has no body to check
		return m.CheckName(v.Name) == nil
	}

	var s agentlessv1.Source
	return proto.Unmarshal(v.Body, &s) == nil && s.GetName() == v.Name && CheckDelegatedSource(&s, m) == nil
}

// CheckDelegatedSource returns a trust.OutsideMandate error unless the source is marked as added by
// a manager of the mandate's customer, and has a name, tags and site that the mandate allows.
func CheckDelegatedSource(s *agentlessv1.Source, m trust.Mandate) error {
	if !s.GetDelegated() || s.GetCustomer() != m.Customer || s.GetId() != DelegatedSourceID(s) {
		return trust.OutsideMandate(fmt.Sprintf("the source %.70s is not one of those that the managers of %s have added", s.GetName(), m.Customer))
	}
	return cmp.Or(m.CheckName(s.GetName()), m.CheckLabels(s.GetTags(), s.GetSite()))
}

// DelegatedSourceID returns the ID of a source that a manager adds. It is a hash, because a manager
// who could choose the ID of another source would take over its devices and their history.
func DelegatedSourceID(s *agentlessv1.Source) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "warren delegated source %q %q %d", s.GetCustomer(), s.GetName(), s.GetAdded()))
	return hex.EncodeToString(sum[:8])
}

// checkDelegated checks that a manager's mandates cover both v and the version that v replaces.
func checkDelegated(v *Version, before history, log *trust.Log) error {
	t, _ := log.Technician(v.signer)
	replaces := len(before) > 0 && before[0].InForce(v.Time)
	if !v.DelegatedTo(t) || (replaces && !before[0].DelegatedTo(t)) {
		return fmt.Errorf("%w: %s", ErrDenied, v.Title())
	}
	return nil
}
