package invite

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"strconv"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

// Limits of a claim's facts.
const (
	MaxFacts = 16
	// MaxFact bounds a fact's name and its value, in bytes.
	MaxFact = 256
)

// Claim is a machine's signed request to join the mesh with an invite. It is signed with the invite
// key, which is derived from the secret in the invite link and so proves possession of the link,
// and with the machine's own node key.
type Claim struct {
	Mesh    identity.MeshID
	Invite  ID
	Node    identity.NodeID
	NodeKey ed25519.PublicKey
	Name    string
	// Keys are the node's keys for WireGuard and for path discovery.
	Keys identity.Keys
	// KeysStatement is the node's signed announcement of Keys.
	KeysStatement *warrenv1.Statement
	// Facts are the machine's own description of itself. They are for a person to read, never a
	// basis for decisions.
	Facts map[string]string
	// Nonce was issued by the controller, which also checks it.
	Nonce [32]byte
	// Technician is the key of a joining technician, or nil.
	Technician ed25519.PublicKey
	// IPv4 is the address that the machine requests if the invite needs no approval. Otherwise it
	// is the zero Addr.
	IPv4 netip.Addr
	Time time.Time
}

// FactPerson is the key in Facts for a joining technician's own name.
const FactPerson = "person"

// FactFormat is the key in Facts for the newest format (schema version of the mesh's state) that
// the machine reads.
const FactFormat = "format"

// Format returns the newest format that the machine reads, or 0 for versions before format 9.
func (c Claim) Format() uint32 {
	n, _ := strconv.ParseUint(c.Facts[FactFormat], 10, 32) // 0 if the fact is missing or not a number
	return uint32(n)
}

// Person returns the name that a joining technician requests. It defaults to the machine's name.
func (c Claim) Person() string {
	if name := c.Facts[FactPerson]; identity.ValidName(name) {
		return name
	}
	return c.Name
}

// SignClaim fills in the public keys of the node and the technician, and signs the claim with the
// invite key, the node key and the technician's key. technician is nil unless the invite is for
// that role. A claim that breaks a rule is not signed.
func SignClaim(c *warrenv1.Claim, secret Secret, node identity.NodeKey, technician ed25519.PrivateKey) (*warrenv1.Statement, error) {
	c = proto.CloneOf(c)
	c.Node = node.Public()
	keys := []ed25519.PrivateKey{Key(secret), node.Signer()}
	if technician != nil {
		pub, _ := technician.Public().(ed25519.PublicKey)
		c.Technician = pub
		keys = append(keys, technician)
	}

	if _, err := parseClaim(c); err != nil {
		return nil, err
	}
	return identity.Sign(identity.TypeClaim, c, keys...)
}

// OpenClaim verifies a claim on inv. It must be signed by exactly the invite key, the node key and,
// for the role technician, the technician's key. It must also contain the node's own key statement.
// OpenClaim checks neither the time nor whether the invite was used before.
func OpenClaim(s *warrenv1.Statement, inv Invite) (Claim, error) {
	var m warrenv1.Claim
	signers, err := identity.Open(s, identity.TypeClaim, &m)
	if err != nil {
		return Claim{}, errors.Join(ErrInvalid, err)
	}
	c, err := parseClaim(&m)
	if err != nil {
		return Claim{}, err
	}

	if c.Mesh != inv.Mesh || c.Invite != inv.ID {
		return Claim{}, fmt.Errorf("%w: the claim is for another invite", ErrInvalid)
	}
	if (c.Technician != nil) != (inv.Role == RoleTechnician) {
		return Claim{}, fmt.Errorf("%w: a technician's key belongs to the role technician", ErrInvalid)
	}
	if inv.Approval { // a person approves the claim, so a requested address is ignored
		c.IPv4 = netip.Addr{}
	} else if !c.IPv4.IsValid() {
		return Claim{}, fmt.Errorf("%w: a claim without approval has to name its IPv4 address", ErrInvalid)
	}

	required := []ed25519.PublicKey{inv.Key, c.NodeKey}
	if c.Technician != nil {
		required = append(required, c.Technician)
	}

	// If one key served in two roles, a stranger's signature could make up the count.
	if inv.Key.Equal(c.NodeKey) || inv.Key.Equal(c.Technician) || c.NodeKey.Equal(c.Technician) {
		return Claim{}, fmt.Errorf("%w: one key in two parts", ErrInvalid)
	}

	// identity.Open has checked that no key signed twice.
	if len(signers) != len(required) {
		return Claim{}, fmt.Errorf("%w: claim with %d signatures, want %d", ErrInvalid, len(signers), len(required))
	}
	for _, key := range required {
		if !signers.Has(key) {
			return Claim{}, fmt.Errorf("%w: claim not signed by the invite's and the machine's own keys", ErrInvalid)
		}
	}
	return c, nil
}

// parseClaim converts a claim and checks that it is well-formed.
func parseClaim(m *warrenv1.Claim) (Claim, error) {
	c := Claim{
		NodeKey: m.GetNode(), Node: identity.NodeIDOf(m.GetNode()), Name: m.GetName(), KeysStatement: m.GetKeys(),
		Facts: maps.Clone(m.GetFacts()), Time: time.UnixMilli(m.GetTime()).UTC(),
	}

	validSizes := copyExact(c.Mesh[:], m.GetMesh()) && copyExact(c.Invite[:], m.GetInvite()) && copyExact(c.Nonce[:], m.GetNonce())
	if !validSizes || len(c.NodeKey) != ed25519.PublicKeySize {
		return Claim{}, fmt.Errorf("%w: a mesh, invite, nonce or key of the wrong size", ErrInvalid)
	}
	if !identity.ValidName(c.Name) {
		return Claim{}, fmt.Errorf("%w: name %.80q, want 1 to 63 of a-z, 0-9 and '-'", ErrInvalid, c.Name)
	}
	if m.GetTime() < 0 {
		return Claim{}, fmt.Errorf("%w: a time before 1970", ErrInvalid)
	}

	if len(m.GetTechnician()) != 0 {
		if len(m.GetTechnician()) != ed25519.PublicKeySize {
			return Claim{}, fmt.Errorf("%w: a technician's key of the wrong size", ErrInvalid)
		}
		c.Technician = m.GetTechnician()
	}
	if len(m.GetIpv4()) != 0 {
		var a [4]byte
		if !copyExact(a[:], m.GetIpv4()) {
			return Claim{}, fmt.Errorf("%w: an IPv4 address of the wrong size", ErrInvalid)
		}
		c.IPv4 = netip.AddrFrom4(a)
	}

	if len(c.Facts) > MaxFacts {
		return Claim{}, fmt.Errorf("%w: %d facts, want at most %d", ErrInvalid, len(c.Facts), MaxFacts)
	}
	for k, v := range c.Facts {
		if k == "" || !identity.ValidText(k, MaxFact) || !identity.ValidText(v, MaxFact) {
			return Claim{}, fmt.Errorf("%w: fact %.40q is not printable or over %d bytes", ErrInvalid, k, MaxFact)
		}
	}

	keys, err := identity.OpenKeys(c.KeysStatement, c.Mesh)
	if err != nil {
		return Claim{}, errors.Join(ErrInvalid, err)
	}
	if keys.Node != c.Node {
		return Claim{}, fmt.Errorf("%w: the key statement is another machine's", ErrInvalid)
	}
	c.Keys = keys
	return c, nil
}
