package signed

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	snapshotv1 "warren/api/warren/snapshot/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/auditqueue"
	"warren/consensus/document"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/view"
)

const (
	// PermitLifetime is how long a permit can be used to begin work after it was signed. It leaves
	// room for clocks that differ.
	PermitLifetime = 10 * time.Minute
	permitIDLength = 16 // bytes
)

// Permit is a technician's request for one piece of work, with a verified signature.
type Permit struct {
	*snapshotv1.Permit
	Author trust.Technician
}

// SignPermit signs a copy of p, to which it adds the mesh, an expiry and a random ID.
func SignPermit(p *snapshotv1.Permit, mesh identity.MeshID, key ed25519.PrivateKey, now time.Time) (*warrenv1.Statement, error) {
	p = proto.CloneOf(p)
	p.Mesh = mesh[:]
	p.Expires = now.Add(PermitLifetime).UnixMilli()
	p.Id = make([]byte, permitIDLength)
	_, _ = rand.Read(p.GetId()) // never fails
	return identity.Sign(identity.TypeBackupPermit, p, key)
}

// OpenPermit verifies that a technician of this mesh has signed the statement for the given kind of
// work, and that it has not expired. It does not check the author's rights; Authorise does.
func OpenPermit(statement *warrenv1.Statement, work snapshotv1.Work, log *trust.Log, now time.Time) (Permit, error) {
	p := Permit{Permit: &snapshotv1.Permit{}}
	signers, err := identity.Open(statement, identity.TypeBackupPermit, p.Permit)
	if err != nil {
		return p, fault.New(fault.Invalid, "the request cannot be read: %w", err).Try("again with the same version of warren on both machines")
	}

	var known bool
	p.Author, known = log.Technician(signers[0])
	mesh := log.Mesh()

	switch {
	case known && now.Before(p.Author.NotBefore):
		return p, fault.BeforeAuthor(p.Author.Name, now)
	case !known || !policy.Admits(log, p.Author, now) || !bytes.Equal(p.GetMesh(), mesh[:]):
		return p, fault.New(fault.Denied, "the request is not signed by a technician of this mesh").Try("warren technicians")
	case p.GetWork() != work || len(p.GetId()) != permitIDLength:
		return p, fault.New(fault.Denied, "the request was signed for something else")
	case now.UnixMilli() > p.GetExpires():
		return p, fault.New(fault.Denied, "the request has expired").Try("again after checking the clocks of both machines")
	}

	return p, nil
}

// CheckStore checks that storeDocument, an encoded document, is signed by an admin and describes
// the store and the store's machine that the permit names. The permit's author may have learned of
// the store from a controller, which could pose as a store without this check.
func (p Permit) CheckStore(storeDocument []byte, log *trust.Log, now time.Time) error {
	var store Store // the zero Store is refused below
	if version, err := Open(storeDocument, log); err == nil {
		set := NewSet(slices.Values([]*document.Version{version}))
		store, _ = set.Store(p.GetStore())
	}

	storeMachine, known := log.Device(store.Member)
	_, customer, _ := ParseRepositoryName(p.GetRepository())
	if !known || store.GetNode() != p.GetStoreNode() || !MayHold(storeMachine, customer) {
		return fault.New(fault.Denied, "no admin has signed store %.70q on that machine for these backups", p.GetStore()).Try("warren snapshots stores")
	}
	if err := CheckAuthor(store.Version, log, now); err != nil {
		return err.Try("warren snapshots stores set %s, which signs it anew", store.GetName())
	}
	return nil
}

// Authorise fails unless the policy lets the permit's author use verb on device as the given OS
// user. Admins always pass, since the plans that they sign can read and run anything.
func (p Permit) Authorise(current view.Now, device identity.NodeID, verb policy.Verb, user string) error {
	if p.Author.Admin {
		return nil
	}

	// Compile the policy for only the members that matter to this device.
	members, _ := current.Policy.Around(device, current.Log, time.Now(), nil)
	decision := policy.Compile(current.Policy, members).Verb(p.Author.Name, device, verb, user)
	if decision.Allowed {
		return nil
	}

	// Missing is a grant that would allow the work, if the refusal is because the device holds
	// another's key.
	if decision.Missing != "" {
		return fault.New(fault.Denied, "%.400s", decision.WithMissing()).Try("ask an admin").Says(fault.HoldsKeys, string(verb))
	}
	d, _ := current.Log.Device(device)
	return fault.New(fault.Denied, "the policy does not let %s use %s on %s as %.64s", p.Author.Name, verb, d.Name, user).
		Try("ask an admin").Says(fault.NoBackupGrant, string(verb), d.Name, user)
}

// AuthoriseDeletion checks that an admin has signed the permit, and that the owner of the permit's
// repository has left the mesh. It returns that owner.
func (p Permit) AuthoriseDeletion(log *trust.Log) (trust.Device, error) {
	id, _, valid := ParseRepositoryName(p.GetRepository())
	owner, known := log.Device(id)
	switch {
	case !p.Author.Admin:
		return owner, fault.New(fault.Denied, "only an admin can delete backups").Try("ask an admin").Says(fault.NotAdmin)
	case !valid || !known:
		return owner, fault.New(fault.NotFound, "the store has no such backup").Try("warren snapshots --all")
	case !owner.Gone():
		return owner, fault.New(fault.Conflict, "the store knows %s as a member of the mesh", owner.Name).Try("again when it has learned of the revocation")
	}
	return owner, nil
}

// Audit calls record with an audit event which says that the permit's work has begun. The caller
// passes the work's result to the returned function, which records the end of the work.
func (p Permit) Audit(record func(auditqueue.Event), verb policy.Verb, user, description string) (end func(error)) {
	event := auditqueue.Event{
		Kind: warrenv1.NoteKind_NOTE_KIND_OPENED, Session: [permitIDLength]byte(p.GetId()), Technician: p.Author.Key, From: p.Author.Node,
		Verb: string(verb), OSUser: user, Reason: description, Time: time.Now(),
	}
	record(event)

	return func(err error) {
		event.Kind = warrenv1.NoteKind_NOTE_KIND_ENDED
		event.Time = time.Now()
		if err != nil {
			event.Cause = "failed"
		}
		record(event)
	}
}
