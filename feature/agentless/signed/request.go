package signed

import (
	"bytes"
	"crypto/ed25519"
	"slices"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/document"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/records"
)

// RequestLifetime is how long a request to poll is valid. It is long enough for clocks that differ.
const RequestLifetime = 10 * time.Minute

// SignRequest signs a request to poll the source or draft in r. The signed request is valid only in
// this mesh, for one poller, and for RequestLifetime.
func SignRequest(r *agentlessv1.Request, log *trust.Log, poller identity.NodeID, key ed25519.PrivateKey, now time.Time) (*warrenv1.Statement, error) {
	mesh := log.Mesh()
	complete := &agentlessv1.Request{Mesh: mesh[:], Poller: poller.String(), Expires: now.Add(RequestLifetime).UnixMilli(), What: r.GetWhat()}
	return identity.Sign(identity.TypePollRequest, complete, key)
}

// OpenRequest verifies a request to poll, and returns it with its author. Only an admin or a
// manager may ask for a poll of a draft (a source that has not been saved). The caller has to check
// that the request is for this poller, and that the author may read the stored source that it
// names, if any.
func OpenRequest(s *warrenv1.Statement, log *trust.Log, now time.Time) (*agentlessv1.Request, trust.Technician, error) {
	r := &agentlessv1.Request{}
	signers, err := identity.Open(s, identity.TypePollRequest, r)
	if err != nil {
		return nil, trust.Technician{}, fault.New(fault.Invalid, "the request to poll cannot be read: %w", err).Try("again after upgrading the poller")
	}

	author, known := log.Technician(signers[0])
	switch mesh := log.Mesh(); {
	// By this machine's clock, the author's record is not valid yet.
	case known && now.Before(author.NotBefore):
		return nil, author, fault.BeforeAuthor(author.Name, now)
	case !known || !policy.Admits(log, author, now) || !bytes.Equal(r.GetMesh(), mesh[:]):
		return nil, author, fault.New(fault.Denied, "the request to poll is not signed by a technician of this mesh").Try("warren technicians")
	case r.GetDraft() != nil && !author.Admin && !withinMandate(r, author, log):
		return nil, author, fault.New(fault.Denied, "technician %q is not an admin", author.Name).Try("again on an admin's machine").Says(fault.NotAdmin)
	case now.UnixMilli() > r.GetExpires():
		return nil, author, fault.New(fault.Denied, "the request to poll has expired").Try("again after checking the clocks of this machine and the poller")
	}
	return r, author, nil
}

// withinMandate reports whether a manager's mandate would let them save the draft in a request, and
// whether the request is addressed to a poller of that draft.
func withinMandate(r *agentlessv1.Request, manager trust.Technician, log *trust.Log) bool {
	mandate, ok := manager.Mandate(r.GetDraft().GetCustomer())
	isRequestedPoller := func(d trust.Device) bool { return d.ID.String() == r.GetPoller() }
	return ok && document.CheckDelegatedSource(r.GetDraft(), mandate) == nil && slices.ContainsFunc(records.Pollers(r.GetDraft(), log), isRequestedPoller)
}
