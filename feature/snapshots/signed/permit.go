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
	// PermitLife is how long work may begin after it was signed. It allows for clocks that differ.
	PermitLife = 10 * time.Minute
	idLength   = 16
)

// Permit is a verified permit.
type Permit struct {
	*snapshotv1.Permit
	By trust.Technician
}

// SignPermit completes a permit, and signs it.
func SignPermit(p *snapshotv1.Permit, mesh identity.MeshID, key ed25519.PrivateKey, now time.Time) (*warrenv1.Statement, error) {
	p = proto.CloneOf(p)
	p.Mesh = mesh[:]
	p.Expires = now.Add(PermitLife).UnixMilli()
	p.Id = make([]byte, idLength)
	_, _ = rand.Read(p.GetId()) // never fails
	return identity.Sign(identity.TypeBackupPermit, p, key)
}

// OpenPermit verifies a permit for one kind of work. Its author's rights are for Allows to check.
func OpenPermit(s *warrenv1.Statement, work snapshotv1.Work, log *trust.Log, now time.Time) (Permit, error) {
	p := Permit{Permit: &snapshotv1.Permit{}}
	signers, err := identity.Open(s, identity.TypeBackupPermit, p.Permit)
	if err != nil {
		return p, fault.New(fault.Invalid, "the request cannot be read: %w", err).Try("again with the same version of warren on both machines")
	}
	var known bool
	p.By, known = log.Technician(signers[0])
	switch mesh := log.Mesh(); {
	case !known || !policy.InForce(p.By, now) || !bytes.Equal(p.GetMesh(), mesh[:]):
		return p, fault.New(fault.Denied, "the request is not signed by a technician of this mesh").Try("warren technicians")
	case p.GetWork() != work || len(p.GetId()) != idLength:
		return p, fault.New(fault.Denied, "the request was signed for something else")
	case now.UnixMilli() > p.GetExpires():
		return p, fault.New(fault.Denied, "the request has expired").Try("again after checking the clocks of both machines")
	}
	return p, nil
}

// Names checks that the permit names a store which an admin has signed, given that store's encoded
// document. Its author may have had the name from a controller, which could otherwise name itself.
func (p Permit) Names(stored []byte, log *trust.Log, now time.Time) error {
	var st Store
	if v, err := Open(stored, log); err == nil {
		st, _ = Read(slices.Values([]*document.Version{v})).Store(p.GetStore())
	}
	holder, known := log.Device(st.Member)
	if _, customer, _ := Owner(p.GetRepository()); !known || st.GetNode() != p.GetStoreNode() || !MayHold(holder, customer) {
		return fault.New(fault.Denied, "no admin has signed store %.70q on that machine for these backups", p.GetStore()).Try("warren snapshots stores")
	}
	if err := InForce(st.Version, log, now); err != nil {
		return err.Try("warren snapshots stores set %s, which signs it anew", st.GetName())
	}
	return nil
}

// Allows tells whether the author may use a verb on a machine as an OS user. Admins always may,
// since the plans that they sign can read and run anything.
func (p Permit) Allows(now view.Now, device identity.NodeID, verb policy.Verb, user string) error {
	if p.By.Admin {
		return nil
	}
	members, _ := now.Policy.Around(device, now.Log, time.Now(), nil)
	if policy.Compile(now.Policy, members).Verb(p.By.Name, device, verb, user).Allowed {
		return nil
	}
	d, _ := now.Log.Device(device)
	return fault.New(fault.Denied, "the policy does not let %s use %s on %s as %.64s", p.By.Name, verb, d.Name, user).Try("ask an admin")
}

// Audit notes that work under the permit has begun, and gives the function that notes its end.
func (p Permit) Audit(note func(auditqueue.Event), verb policy.Verb, user, what string) (end func(error)) {
	e := auditqueue.Event{
		Kind: warrenv1.NoteKind_NOTE_KIND_OPENED, Session: [idLength]byte(p.GetId()), Technician: p.By.Key, From: p.By.Node,
		Verb: string(verb), OSUser: user, Reason: what, Time: time.Now(),
	}
	note(e)
	return func(err error) {
		e.Kind = warrenv1.NoteKind_NOTE_KIND_ENDED
		e.Time = time.Now()
		if err != nil {
			e.Cause = "failed"
		}
		note(e)
	}
}
