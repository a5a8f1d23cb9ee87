package enrol

import (
	"cmp"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/passphrase"
	"warren/node/platform"
	"warren/node/statedir"
	"warren/node/view"
)

// Owner is the name of a mesh's first technician, unless they give their own.
const Owner = "owner"

// Founding holds the parameters of a new mesh.
type Founding struct {
	Mesh string // the mesh's name
	Node string // this machine's name in the mesh
	UID  int    // local user who may use the owner's key
	// Person is the name of the first technician, the owner. The default is Owner.
	Person string
	// Passphrase encrypts the owner's key, unless it is empty.
	Passphrase string
	// Range is the range of overlay IPv4 addresses. The zero value picks a range that overlaps no
	// route of this machine.
	Range netip.Prefix
	Now   time.Time
}

// Admin returns the name of the first technician.
func (f Founding) Admin() string { return cmp.Or(f.Person, Owner) }

// Check returns the error with which Found would refuse the parameters or the state directory.
func (f Founding) Check(files statedir.Files) error {
	return cmp.Or(
		Unclaimed(files),
		checkName("mesh name", f.Mesh, "--name NAME"),
		checkName("node name", f.Node, "--node NAME"),
		CheckPerson(f.Admin()),
		passphrase.Check(f.Passphrase),
	)
}

// Found founds a new mesh, with this machine as its only member and controller. It fills the state
// directory with keys, a default policy and the beginning of the trust log, which is the signed
// chain of the mesh's records. It returns a conflict if the directory already belongs to a mesh.
func Found(files statedir.Files, params Founding) (statedir.Member, error) {
	if err := files.Dir().Create(); err != nil {
		return statedir.Member{}, err
	}
	if err := params.Check(files); err != nil {
		return statedir.Member{}, err
	}

	if !params.Range.IsValid() {
		picked, err := freeRange()
		if err != nil {
			return statedir.Member{}, err
		}
		params.Range = picked
	}

	key, err := files.EnsureNodeKey()
	if err != nil {
		return statedir.Member{}, err
	}
	if _, err := files.EnsureTunnel(); err != nil { // the WireGuard keys
		return statedir.Member{}, err
	}

	// The owner's key signs as the first admin. The recovery key can appoint another admin.
	_, owner, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return statedir.Member{}, fmt.Errorf("make technician key: %w", err)
	}
	recovery, recoveryKey, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return statedir.Member{}, fmt.Errorf("make recovery key: %w", err)
	}

	log, policyText, err := signFirstEntries(params, key, owner, recovery)
	if err != nil {
		return statedir.Member{}, err
	}

	stored, err := protectKey(owner, params.UID, params.Passphrase, recovery)
	if err != nil {
		return statedir.Member{}, err
	}
	if err := files.SaveTechnician(stored); err != nil {
		return statedir.Member{}, err
	}
	if err := platform.WriteSecret(files.Dir().Recovery(), statedir.RecoveryText(params.Mesh, log.Mesh().String(), recoveryKey)); err != nil {
		return statedir.Member{}, err
	}

	// Store the log and the policy in the view file, this machine's copy of the mesh's state.
	cache, err := view.Open(log.Mesh(), emptyViewFile{files.View()})
	if err != nil {
		return statedir.Member{}, err
	}
	if _, err := cache.Merge(&warrenv1.View{Entries: log.Entries(0), Policy: policyText}); err != nil {
		return statedir.Member{}, err
	}

	// The membership is saved last, so that an interrupted attempt can be repeated.
	m := statedir.Member{Mesh: log.Mesh().String(), MeshName: params.Mesh, Name: params.Node, Role: "controller", Founder: true}
	return m, files.SaveMember(m)
}

// protectKey returns a technician's key as it is stored: encrypted, unless phrase is empty.
func protectKey(key ed25519.PrivateKey, uid int, phrase string, recovery ed25519.PublicKey) (statedir.Technician, error) {
	if phrase == "" {
		return statedir.Technician{Seed: key.Seed(), UID: uid}, nil
	}
	sealed, err := passphrase.Seal(key.Seed(), phrase, recovery)
	return statedir.Technician{Sealed: sealed, UID: uid}, err
}

// CheckPerson refuses a name that no technician can have.
func CheckPerson(name string) error { return checkName("person's name", name, "--person NAME") }

func checkName(what, name, hint string) error {
	if identity.ValidName(name) {
		return nil
	}
	return fault.New(fault.Invalid, "%s %q is not valid: use 1 to %d of a-z, 0-9 and -, not starting or ending with -", what, name, identity.MaxName).
		Try("%s", hint).Says(fault.BadName, name)
}

// Unclaimed returns an error if the state directory belongs to a mesh or is waiting for approval.
func Unclaimed(files statedir.Files) error {
	m, err := files.Member()
	switch {
	case errors.Is(err, fs.ErrNotExist), err == nil && m.KeepsLink(): // an invite link that is stored but unused binds nothing
		return nil
	case err != nil:
		return err
	case m.Pending != nil:
		return fault.New(fault.Conflict, "this machine is already waiting for approval in mesh %q", m.MeshName).
			Try("warren up to keep waiting, or warren leave to give up")
	}
	return fault.New(fault.Conflict, "this machine is already in mesh %q", m.MeshName).Try("warren up, to run it; to create another mesh here, warren leave first")
}

// signFirstEntries returns a new mesh's trust log and the text of its policy. It writes no files.
func signFirstEntries(params Founding, node identity.NodeKey, owner ed25519.PrivateKey, recovery ed25519.PublicKey) (*trust.Log, []byte, error) {
	id := node.ID()
	ownerKey, _ := owner.Public().(ed25519.PublicKey)
	genesis, err := trust.SignEntry(trust.Genesis(params.Now, &warrenv1.Genesis{
		Name: params.Mesh,
		Founder: &warrenv1.TechnicianRecord{
			Name: params.Admin(), Key: ownerKey, Admin: true, Node: id[:], NotBefore: params.Now.Unix(),
		},
		RecoveryKey: recovery,
		Thresholds:  &warrenv1.Thresholds{Admin: 1, Controller: 1, Device: 1, Gateway: 1, Policy: 1}, // admins' signatures needed
		Ipv4Range:   params.Range.String(),
		Nonce:       newNonce(),
	}), owner)
	if err != nil {
		return nil, nil, err
	}
	log, err := trust.Found(genesis)
	if err != nil {
		return nil, nil, err
	}

	ipv4, err := log.FreeIPv4(id)
	if err != nil {
		return nil, nil, err
	}

	policyText := policy.Default(params.Admin())
	hash := sha256.Sum256(policyText)
	for _, body := range []any{
		&warrenv1.DeviceRecord{
			Key: node.Public(), Name: params.Node, Roles: []string{"controller", "technician"},
			Ownership: warrenv1.Ownership_OWNERSHIP_MANAGED, Ipv4: ipv4.AsSlice(), NotBefore: params.Now.Unix(),
		},
		&warrenv1.ControllerRecord{Key: node.Public()},
		&warrenv1.PolicyRecord{Hash: hash[:], Revision: 1},
	} {
		entry, err := trust.SignEntry(log.Draft(params.Now, body), owner)
		if err != nil {
			return nil, nil, err
		}
		if log, err = log.Append(entry); err != nil {
			return nil, nil, err
		}
	}
	return log, policyText, nil
}

// emptyViewFile is a view file that loads as empty, ignoring what an unfinished attempt left
// behind.
type emptyViewFile struct{ statedir.ViewFile }

func (emptyViewFile) Load() ([]byte, error) { return nil, nil }
