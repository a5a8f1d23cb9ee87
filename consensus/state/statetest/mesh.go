package statetest

import (
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/consensus/command"
	"warren/consensus/document"
	"warren/consensus/invite"
	"warren/consensus/state"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/mesh/identity/identitytest"
)

// Epoch is the time at which every Mesh is founded.
var Epoch = time.Date(2026, 11, 23, 8, 0, 0, 0, time.UTC)

// Policy is the policy text with which every Mesh is founded.
const Policy = `{"grants": []}`

// Mesh holds the keys of a test mesh, and builds signed commands for the controllers' state machine
// as its founder. Machines and invites are identified by numbers, from which their keys are
// derived. A Mesh applies nothing, so methods that depend on the trust log take it as a parameter.
type Mesh struct {
	TB       testing.TB
	Name     string
	Founder  ed25519.PrivateKey
	Recovery ed25519.PrivateKey
	// Node is the founder's machine and the first controller.
	Node identity.NodeKey
}

// New returns the test mesh with that name, from which all its keys are derived.
func New(tb testing.TB, name string) *Mesh {
	m := &Mesh{TB: tb, Name: name}
	m.Founder = m.Key("founder")
	m.Recovery = m.Key("recovery")
	m.Node = m.Machine(0)
	return m
}

// Key derives a key from a name.
func (m *Mesh) Key(name string) ed25519.PrivateKey {
	seed := sha256.Sum256([]byte(m.Name + "/" + name))
	return ed25519.NewKeyFromSeed(seed[:])
}

// Machine returns the key of machine n.
func (m *Mesh) Machine(n int) identity.NodeKey {
	m.TB.Helper()
	key, err := identity.NodeKeyFromSeed(m.Key(fmt.Sprintf("machine %d", n)).Seed())
	m.must(err)
	return key
}

// Founding returns the command that founds the mesh. It has the genesis, the founder's machine as a
// controller, and the policy.
func (m *Mesh) Founding() *warrenv1.MeshFounded {
	m.TB.Helper()
	id := m.Node.ID()
	nonce := sha256.Sum256([]byte(m.Name))
	genesis := m.signEntry(trust.Genesis(Epoch, &warrenv1.Genesis{
		Name: m.Name, RecoveryKey: publicKey(m.Recovery), Ipv4Range: "100.97.0.0/16", Nonce: nonce[:16],
		Thresholds: &warrenv1.Thresholds{Admin: 1, Controller: 1, Device: 1, Gateway: 1, Policy: 1},
		Founder: &warrenv1.TechnicianRecord{
			Name: "owner", Key: publicKey(m.Founder), Admin: true, Node: id[:], NotBefore: Epoch.Unix(),
		},
	}))
	log, err := trust.Found(genesis)
	m.must(err)

	entries := []*warrenv1.Statement{genesis}
	for _, body := range []any{
		m.deviceRecord(log, m.Node, "first", trust.RoleController),
		&warrenv1.ControllerRecord{Key: m.Node.Public()},
		&warrenv1.PolicyRecord{Hash: hashText(Policy), Revision: 1},
	} {
		s := m.signEntry(log.Draft(Epoch, body))
		log, err = log.Append(s)
		m.must(err)
		entries = append(entries, s)
	}

	return &warrenv1.MeshFounded{
		Format: command.Newest, Entries: entries, Policy: []byte(Policy),
	}
}

// Log returns the trust log after Founding.
func (m *Mesh) Log() *trust.Log {
	m.TB.Helper()
	entries := m.Founding().GetEntries()
	log, err := trust.Open(identity.HashOf(entries[0]), entries, nil)
	m.must(err)
	return log
}

// Secret returns the secret of invite n.
func (m *Mesh) Secret(n int) invite.Secret {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s/secret %d", m.Name, n))
	return invite.Secret(sum[:invite.SecretSize])
}

// InviteID returns the ID of invite n.
func (m *Mesh) InviteID(n int) invite.ID {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s/invite %d", m.Name, n))
	return invite.ID(sum[:8])
}

// Invite makes invite n, for one plain device, valid for an hour, and with approval. The edits can
// modify it before it is signed.
func (m *Mesh) Invite(log *trust.Log, n int, edits ...func(*warrenv1.Invite)) *warrenv1.InviteMade {
	m.TB.Helper()
	id := m.InviteID(n)
	mesh := log.Mesh()
	head := log.Head()
	inv := &warrenv1.Invite{
		Mesh: mesh[:], Id: id[:], Key: publicKey(invite.Key(m.Secret(n))), Role: invite.RoleDevice,
		Ownership: warrenv1.Ownership_OWNERSHIP_MANAGED, Uses: 1, NotBefore: Epoch.Unix(),
		NotAfter: Epoch.Add(time.Hour).Unix(), Approval: true, Head: head[:], HeadSequence: log.Len() - 1,
		Inviter: "owner",
	}
	for _, f := range edits {
		f(inv)
	}

	s, err := invite.Sign(inv, m.Founder)
	m.must(err)
	return &warrenv1.InviteMade{Invite: s}
}

// Claim returns a machine's request to join with invite n. If technician is not nil, the claim
// carries that key. The edits can modify the claim before it is signed.
func (m *Mesh) Claim(log *trust.Log, n, machine int, technician ed25519.PrivateKey, edits ...func(*warrenv1.Claim)) *warrenv1.InviteClaimed {
	m.TB.Helper()
	node := m.Machine(machine)
	id := m.InviteID(n)
	mesh := log.Mesh()
	ip, err := log.FreeIPv4(node.ID())
	m.must(err)
	keys := identitytest.Keys(m.TB, node, mesh, fmt.Sprint(machine), 1, Epoch)

	c := &warrenv1.Claim{
		Mesh: mesh[:], Invite: id[:], Name: fmt.Sprintf("machine-%d", machine), Keys: keys,
		Facts: map[string]string{"os": "linux"}, Nonce: make([]byte, 32), Ipv4: ip.AsSlice(),
		Time: Epoch.Add(time.Minute).UnixMilli(),
	}
	for _, f := range edits {
		f(c)
	}

	s, err := invite.SignClaim(c, m.Secret(n), node, technician)
	m.must(err)
	return &warrenv1.InviteClaimed{Claim: s, From: "192.0.2.1:41820"}
}

// Record returns a device record for a machine that matches the invite exactly. The edits can
// modify it.
func (m *Mesh) Record(log *trust.Log, inv *warrenv1.InviteMade, machine int, edits ...func(*warrenv1.DeviceRecord)) *warrenv1.DeviceRecord {
	m.TB.Helper()
	var invited warrenv1.Invite
	m.must(proto.Unmarshal(inv.GetInvite().GetPayload(), &invited))

	r := m.deviceRecord(log, m.Machine(machine), fmt.Sprintf("machine-%d", machine), invited.GetRole())
	r.Tags = invited.GetTags()
	r.Site = invited.GetSite()
	r.Customer = invited.GetCustomer()
	r.Ownership = invited.GetOwnership()
	r.Invite = invited.GetId()
	for _, f := range edits {
		f(r)
	}
	return r
}

// Append returns the command that appends signed entries with these bodies, in order.
func (m *Mesh) Append(log *trust.Log, bodies ...any) *warrenv1.EntriesAppended {
	m.TB.Helper()
	out := &warrenv1.EntriesAppended{}
	for _, body := range bodies {
		e := log.Draft(Epoch.Add(time.Minute), body)
		s := m.signEntry(e)
		out.Entries = append(out.Entries, s)
		if next, err := log.Append(s); err == nil { // a test may want an invalid entry
			log = next
		}
	}
	return out
}

// Replace returns the command that replaces the policy with text.
func (m *Mesh) Replace(log *trust.Log, text string) *warrenv1.PolicyReplaced {
	m.TB.Helper()
	_, revision := log.Policy()
	appended := m.Append(log, &warrenv1.PolicyRecord{Hash: hashText(text), Revision: revision + 1})
	return &warrenv1.PolicyReplaced{Entry: appended.GetEntries()[0], Policy: []byte(text), IfRevision: revision}
}

// Reject returns the command that rejects a machine's claim on invite n.
func (m *Mesh) Reject(log *trust.Log, n, machine int, key ed25519.PrivateKey) *warrenv1.ClaimRejected {
	m.TB.Helper()
	s, err := state.SignRejection(log.Mesh(), m.InviteID(n), m.Machine(machine).ID(), Epoch.Add(time.Minute), key)
	m.must(err)
	return &warrenv1.ClaimRejected{Rejection: s}
}

// Revoke returns the command by which the founder revokes a target.
func (m *Mesh) Revoke(log *trust.Log, kind warrenv1.RevocationKind, target []byte) *warrenv1.Revoked {
	m.TB.Helper()
	s, err := trust.SignRevocation(log.Mesh(), kind, target, "test", Epoch.Add(time.Minute), m.Founder)
	m.must(err)
	return &warrenv1.Revoked{Revocation: s}
}

// Change returns the command by which the founder changes members' records.
func (m *Mesh) Change(log *trust.Log, members ...*warrenv1.MemberChange) *warrenv1.MembersChanged {
	m.TB.Helper()
	s, err := trust.SignChange(log.DraftChange(Epoch.Add(time.Minute), members...), m.Founder)
	m.must(err)
	return &warrenv1.MembersChanged{Changes: []*warrenv1.Statement{s}}
}

// Command wraps a body as the leader would, with the time Epoch plus after.
func (m *Mesh) Command(body proto.Message, after time.Duration) command.Command {
	m.TB.Helper()
	c, err := command.New(body)
	m.must(err)
	return c.At(Epoch.Add(after))
}

func (m *Mesh) deviceRecord(log *trust.Log, node identity.NodeKey, name, role string) *warrenv1.DeviceRecord {
	m.TB.Helper()
	ip, err := log.FreeIPv4(node.ID())
	m.must(err)
	return &warrenv1.DeviceRecord{
		Key: node.Public(), Name: name, Roles: []string{role}, Ownership: warrenv1.Ownership_OWNERSHIP_MANAGED,
		Ipv4: ip.AsSlice(), NotBefore: Epoch.Unix(),
	}
}

func (m *Mesh) signEntry(e *warrenv1.Entry) *warrenv1.Statement {
	m.TB.Helper()
	keys := []ed25519.PrivateKey{m.Founder}
	if e.GetAdmission() != nil { // the controller signs an admission without approval
		keys = []ed25519.PrivateKey{m.Node.Signer()}
	}
	s, err := trust.SignEntry(e, keys...)
	m.must(err)
	return s
}

func (m *Mesh) must(err error) {
	m.TB.Helper()
	if err != nil {
		m.TB.Fatal(err)
	}
}

func publicKey(k ed25519.PrivateKey) ed25519.PublicKey {
	pub, _ := k.Public().(ed25519.PublicKey)
	return pub
}

func hashText(text string) []byte {
	sum := sha256.Sum256([]byte(text))
	return sum[:]
}

// NoteChain makes a machine's audit notes (signed session reports), each linked to the previous
// one.
type NoteChain struct {
	mesh     *Mesh
	machine  int
	chain    uint64
	sequence uint64
	previous []byte
}

// NoteChain begins a chain of notes of a machine.
func (m *Mesh) NoteChain(machine int, chain uint64) *NoteChain {
	return &NoteChain{mesh: m, machine: machine, chain: chain}
}

// Note makes the next note, which says that the founder has opened a shell. The edits can modify it
// before it is signed.
func (c *NoteChain) Note(log *trust.Log, edits ...func(*warrenv1.Note)) *warrenv1.Statement {
	c.mesh.TB.Helper()
	c.sequence++
	mesh := log.Mesh()
	from := c.mesh.Node.ID()
	session := sha256.Sum256(fmt.Appendf(nil, "%d/%d", c.chain, c.sequence))
	n := &warrenv1.Note{
		Mesh: mesh[:], Chain: c.chain, Sequence: c.sequence, Previous: c.previous,
		Kind: warrenv1.NoteKind_NOTE_KIND_OPENED, Session: session[:16], Technician: publicKey(c.mesh.Founder),
		From: from[:], Verb: "shell", OsUser: "root", Reason: "ticket 7", Time: Epoch.Add(time.Minute).UnixMilli(),
	}
	for _, f := range edits {
		f(n)
	}

	s, err := audit.SignNote(n, c.mesh.Machine(c.machine))
	c.mesh.must(err)
	hash := identity.HashOf(s)
	c.previous = hash[:]
	return s
}

// Skip makes the next note and discards it, which leaves a gap in the chain.
func (c *NoteChain) Skip(log *trust.Log) { c.Note(log) }

// Document signs d as the next revision after those in set.
func (m *Mesh) Document(log *trust.Log, set document.Set, d document.Draft, key ed25519.PrivateKey) *warrenv1.DocumentChanged {
	m.TB.Helper()
	d.Revision = 1
	d.Seen = set.Sequence()
	if h := set.History(d.Kind, d.Name); len(h) > 0 {
		d.Revision = h[0].Revision + 1
	}

	signed, err := d.Sign(log, key)
	m.must(err)
	return &warrenv1.DocumentChanged{Change: &warrenv1.DocumentChanged_Document{Document: signed}}
}

// Controller admits a machine and names it a controller.
func (m *Mesh) Controller(log *trust.Log, machine int) *warrenv1.EntriesAppended {
	m.TB.Helper()
	node := m.Machine(machine)
	return m.Append(log, m.deviceRecord(log, node, fmt.Sprintf("machine-%d", machine), trust.RoleController), &warrenv1.ControllerRecord{Key: node.Public()})
}

// ServiceAccount is Technician for a service account.
func (m *Mesh) ServiceAccount(log *trust.Log, name string, machine int) *warrenv1.EntriesAppended {
	m.TB.Helper()
	node := m.Machine(machine)
	id := node.ID()
	return m.Append(log, m.deviceRecord(log, node, fmt.Sprintf("machine-%d", machine), trust.RoleDevice),
		&warrenv1.TechnicianRecord{Name: name, Key: publicKey(m.Key(name)), Node: id[:], NotBefore: Epoch.Unix(), ServiceAccount: true})
}

// Technician admits a machine, and a technician who works from it and is not an admin.
// The technician's key is Key(name).
func (m *Mesh) Technician(log *trust.Log, name string, machine int) *warrenv1.EntriesAppended {
	m.TB.Helper()
	node := m.Machine(machine)
	id := node.ID()
	return m.Append(log, m.deviceRecord(log, node, fmt.Sprintf("machine-%d", machine), trust.RoleDevice),
		&warrenv1.TechnicianRecord{Name: name, Key: publicKey(m.Key(name)), Node: id[:], NotBefore: Epoch.Unix()})
}
