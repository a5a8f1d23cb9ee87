package trusttest

import (
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// renewEvery is how often a managed machine renews its record.
const renewEvery = trust.ManagedLifetime / 3

// History describes a mesh whose machines joined at once, and have renewed their records
// every 30 days since. Its admin is "owner", who works from the controller "hub".
type History struct {
	Name       string
	Owner      ed25519.PrivateKey
	Controller identity.NodeKey
	Policy     []byte
	// Machines has at most 65,000 keys. Each becomes a managed device named "m-INDEX".
	Machines []identity.NodeKey
	// Record may change the record of a machine before it is signed; nil changes nothing.
	Record func(i int, r *warrenv1.DeviceRecord)
	// Renewals is how often each machine has renewed its record. Twelve renewals make a year.
	Renewals int
	// Now is the time of the last entry.
	Now time.Time
}

// New returns a History with the given number of machines. All keys are derived from name.
func New(name string, machines int, policy []byte, now time.Time) History {
	h := History{Name: name, Owner: deriveKey(name, "owner"), Policy: policy, Now: now}
	h.Controller, _ = identity.NodeKeyFromSeed(deriveKey(name, "hub").Seed()) // fails only for a seed of the wrong size
	h.Machines = make([]identity.NodeKey, machines)
	for i := range h.Machines {
		h.Machines[i], _ = identity.NodeKeyFromSeed(deriveKey(name, i).Seed())
	}
	return h
}

func deriveKey(mesh string, name any) ed25519.PrivateKey {
	seed := sha256.Sum256(fmt.Appendf(nil, "%s/%v", mesh, name))
	return ed25519.NewKeyFromSeed(seed[:])
}

func publicKey(k ed25519.PrivateKey) ed25519.PublicKey {
	pub, _ := k.Public().(ed25519.PublicKey)
	return pub
}

// Log verifies the result of Entries and returns it as a log.
func (h History) Log() (*trust.Log, error) {
	entries, err := h.Entries()
	if err != nil {
		return nil, err
	}
	return trust.Open(identity.HashOf(entries[0]), entries, nil)
}

// Entries signs the log's entries without verifying them, which takes a third of the time of Log.
func (h History) Entries() ([]*warrenv1.Statement, error) {
	c := &chain{now: h.Now.Add(-time.Duration(h.Renewals) * renewEvery)}
	hub := h.Controller.ID()
	nonce := sha256.Sum256([]byte(h.Name))
	policy := sha256.Sum256(h.Policy)
	c.addEntry(h.Owner, trust.Genesis(c.now, &warrenv1.Genesis{
		Name: h.Name, RecoveryKey: publicKey(deriveKey(h.Name, "recovery")), Ipv4Range: "100.97.0.0/16", Nonce: nonce[:16],
		Thresholds: &warrenv1.Thresholds{Admin: 1, Controller: 1, Device: 1, Gateway: 1, Policy: 1},
		Founder:    &warrenv1.TechnicianRecord{Name: "owner", Key: publicKey(h.Owner), Admin: true, Node: hub[:], NotBefore: c.now.Unix()},
	}))
	c.addEntry(h.Owner, &warrenv1.Entry{Body: &warrenv1.Entry_Device{Device: c.deviceRecord(h.Controller, "hub", 1, trust.RoleController, trust.RoleTechnician)}})
	c.addEntry(h.Owner, &warrenv1.Entry{Body: &warrenv1.Entry_Controller{Controller: &warrenv1.ControllerRecord{Key: h.Controller.Public()}}})
	c.addEntry(h.Owner, &warrenv1.Entry{Body: &warrenv1.Entry_Policy{Policy: &warrenv1.PolicyRecord{Hash: policy[:], Revision: 1}}})
	if c.err != nil {
		return nil, c.err
	}

	var expiring []identity.NodeKey
	for i, node := range h.Machines {
		r := c.deviceRecord(node, fmt.Sprint("m-", i), i+2, trust.RoleDevice)
		if h.Record != nil {
			h.Record(i, r)
		}
		if life := trust.Lifetime(r.GetRoles(), r.GetOwnership()); life != 0 {
			r.NotAfter = c.now.Add(life).Unix()
			expiring = append(expiring, node)
		}
		c.addEntry(h.Owner, &warrenv1.Entry{Body: &warrenv1.Entry_Device{Device: r}})
	}

	mesh := identity.MeshID(identity.HashOf(c.entries[0]))
	for epoch := range h.Renewals {
		c.now = c.now.Add(renewEvery)
		for _, node := range expiring {
			s, err := trust.Device{Epoch: uint64(epoch)}.SignStillHere(mesh, c.now, node)
			if err != nil {
				return nil, err
			}
			c.addEntry(h.Controller.Signer(), &warrenv1.Entry{Body: &warrenv1.Entry_Renewal{Renewal: &warrenv1.Renewal{Statement: s}}})
		}
	}
	return c.entries, c.err
}

// chain signs and links entries, and keeps its first error.
type chain struct {
	now     time.Time
	entries []*warrenv1.Statement
	err     error
}

func (c *chain) addEntry(key ed25519.PrivateKey, e *warrenv1.Entry) {
	if c.err != nil {
		return
	}

	e.Time = c.now.UnixMilli()
	e.Sequence = uint64(len(c.entries))
	if n := len(c.entries); n > 0 {
		parent := identity.HashOf(c.entries[n-1])
		e.Parent = parent[:]
	}

	var s *warrenv1.Statement
	s, c.err = trust.SignEntry(e, key)
	c.entries = append(c.entries, s)
}

func (c *chain) deviceRecord(node identity.NodeKey, name string, host int, roles ...string) *warrenv1.DeviceRecord {
	return &warrenv1.DeviceRecord{
		Key: node.Public(), Name: name, Roles: roles, Ownership: warrenv1.Ownership_OWNERSHIP_MANAGED,
		Ipv4: []byte{100, 97, byte(host >> 8), byte(host)}, NotBefore: c.now.Unix(),
	}
}
