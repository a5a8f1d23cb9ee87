package statedir

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"warren/internal/disk"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/platform"
)

// Files is one state folder.
type Files struct{ dir platform.Dir }

// At names the folder; it need not exist.
func At(dir platform.Dir) Files { return Files{dir} }

// Dir is the folder.
func (f Files) Dir() platform.Dir { return f.dir }

func (f Files) tunnelPath() string { return f.dir.Path("tunnel.key") }
func (f Files) memberPath() string { return f.dir.Path("member") }

// NodeKey reads the machine's identity. The error is fs.ErrNotExist where
// there is none.
func (f Files) NodeKey() (identity.NodeKey, error) {
	seed, err := f.read(f.dir.NodeKey())
	if err != nil {
		return identity.NodeKey{}, err
	}
	key, err := identity.NodeKeyFromSeed(seed)
	if err != nil {
		return identity.NodeKey{}, fault.New(fault.Invalid, "%s: %w", f.dir.NodeKey(), err)
	}
	return key, nil
}

// EnsureNodeKey reads the machine's identity or makes one.
func (f Files) EnsureNodeKey() (identity.NodeKey, error) {
	key, err := f.NodeKey()
	if !errors.Is(err, fs.ErrNotExist) {
		return key, err
	}
	if key, err = identity.NewNodeKey(); err != nil {
		return key, err
	}
	return key, f.SaveNodeKey(key)
}

// SaveNodeKey makes key this machine's identity.
func (f Files) SaveNodeKey(key identity.NodeKey) error {
	return platform.WriteFile(f.dir.NodeKey(), key.Seed(), 0o600)
}

// Member says what this machine is in which mesh.
type Member struct {
	Mesh     string `json:"mesh"`
	MeshName string `json:"mesh_name"`
	Name     string `json:"name"`
	Role     string `json:"role"`
	// Founder tells that the mesh was founded in this folder: it alone may
	// begin a Raft cluster.
	Founder bool `json:"founder,omitempty"`
	// Pending is set while the claim waits for approval.
	Pending *Pending `json:"pending,omitempty"`
	// Controllers the invite named, for a first contact, and those that were verified at other addresses since.
	Controllers []Controller `json:"controllers"`
	// OwnerUID is the local user who joined a machine of their own (BYOD); 0
	// elsewhere.
	OwnerUID int `json:"owner_uid,omitempty"`
	// Rescue is zero but on a controller that was restored or recovered.
	Rescue Rescue `json:"rescue,omitzero"`
	// Version is that of the program which a controller has run since Upgraded.
	Version  string    `json:"version,omitempty"`
	Upgraded time.Time `json:"upgraded,omitzero"`
}

// Rescue is what the last restore or recovery of a controller has left for its node to do.
type Rescue struct {
	Time time.Time `json:"time"`
	// Pending is set until the node has asked the members for what was signed before Time.
	Pending bool `json:"pending,omitempty"`
	// DiscardNewer says that only revocations are taken from them.
	DiscardNewer bool `json:"discard_newer,omitempty"`
	// From is the ID of the one member whose history counts, if an admin has chosen one.
	From string `json:"from,omitempty"`
	// Fenced are the IDs of the controllers that only the members knew of, so that nobody has revoked them.
	Fenced []string `json:"fenced,omitempty"`
}

// Pending is an enrolment under way.
type Pending struct {
	// Invite is its id.
	Invite []byte `json:"invite"`
	// Offer and Claim are the statements of invite and claim, protobuf.
	Offer  []byte `json:"offer"`
	Claim  []byte `json:"claim"`
	Phrase string `json:"phrase"`
	// Approval tells that a person has to approve.
	Approval bool `json:"approval"`
	// Link is the whole link, for as long as no controller has taken the claim. Beside it only
	// Invite is set then, and Facts, which the claim is going to have.
	Link  string            `json:"link,omitempty"`
	Facts map[string]string `json:"facts,omitempty"`
}

// KeepsLink tells that the machine has a link that it could not use yet.
func (m Member) KeepsLink() bool { return m.Pending != nil && m.Pending.Link != "" }

// Controller is where to find one.
type Controller struct {
	Node    string `json:"node"`
	Address string `json:"address"`
}

// MeshID parses Mesh.
func (m Member) MeshID() (identity.MeshID, error) { return identity.ParseMeshID(m.Mesh) }

// Member reads the membership; fs.ErrNotExist where the folder belongs to no
// mesh.
func (f Files) Member() (Member, error) {
	var m Member
	return m, f.readJSON(f.memberPath(), &m)
}

// SaveMember stores the membership.
func (f Files) SaveMember(m Member) error { return f.writeJSON(f.memberPath(), m) }

// maxControllers bounds the stored addresses. The oldest make room.
const maxControllers = 32

// AddControllers stores where controllers were found. A running node reads that once no controller answers.
func (f Files) AddControllers(found []Controller) error {
	m, err := f.Member()
	if err != nil || len(found) == 0 {
		return err
	}

	older := slices.DeleteFunc(m.Controllers, func(c Controller) bool { return slices.Contains(found, c) })
	all := slices.Concat(found, older)
	m.Controllers = all[:min(len(all), maxControllers)]
	return f.SaveMember(m)
}

// View is the storage of the machine's View.
func (f Files) View() ViewFile { return ViewFile{f} }

// ViewFile is a view.Folder.
type ViewFile struct{ files Files }

func (f Files) viewTailPath() string { return f.dir.Path("view-tail") }

// Load reads the stored View; nil where there is none. The whole View counts before a tail: an
// older version has written it since, or the tail was never acknowledged. A damaged tail counts as
// none.
func (v ViewFile) Load() ([]byte, error) {
	data, err := v.files.read(v.files.dir.View())
	if !errors.Is(err, fs.ErrNotExist) {
		return data, err
	}
	data, err = v.files.read(v.files.viewTailPath())
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, platform.ErrCorrupt) {
		return nil, nil
	}
	return data, err
}

// Store replaces the stored View.
func (v ViewFile) Store(data []byte) error {
	return writeInstead(v.files.dir.View(), v.files.viewTailPath(), data)
}

// StoreTail replaces the stored View by the tail of a packed log.
func (v ViewFile) StoreTail(data []byte) error {
	return writeInstead(v.files.viewTailPath(), v.files.dir.View(), data)
}

// LogDir is the folder of a packed log.
func (v ViewFile) LogDir() string { return v.files.dir.Path("trust") }

// writeInstead writes the state file at path, and then removes the other one.
func writeInstead(path, other string, data []byte) error {
	if err := platform.WriteFile(path, data, 0o600); err != nil {
		return err
	}
	for _, name := range []string{other, other + platform.PreviousSuffix} {
		if _, err := os.Lstat(name); err == nil {
			return platform.Remove(other)
		}
	}
	return nil
}

// AuditQueue is the storage of this machine's notes of its sessions.
func (f Files) AuditQueue() AuditQueueFile { return AuditQueueFile{f} }

func (f Files) auditQueuePath() string  { return f.dir.Path("notebook") }
func (f Files) checkpointsPath() string { return f.dir.Path("checkpoints") }

// AuditQueueFile is an auditqueue.Storage.
type AuditQueueFile struct{ files Files }

// Load reads the audit queue; nil where there is none.
func (f AuditQueueFile) Load() (data []byte, old bool, err error) {
	data, old, err = platform.ReadFile(f.files.auditQueuePath())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, false, nil
	}
	return data, old, err
}

// Store replaces the audit queue.
func (f AuditQueueFile) Store(data []byte) error {
	return platform.WriteFile(f.files.auditQueuePath(), data, 0o600)
}

// Checkpoints reads what this machine remembers of the audit log; nil where
// there is nothing.
func (f Files) Checkpoints() ([]byte, error) {
	data, err := f.read(f.checkpointsPath())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return data, err
}

// SaveCheckpoints stores what this machine remembers of the audit log.
func (f Files) SaveCheckpoints(data []byte) error {
	return platform.WriteFile(f.checkpointsPath(), data, 0o600)
}

func (f Files) consolePath() string { return f.dir.Path("console.key") }

// ConsoleKey reads the key by which the console knows the bearers it gave;
// fs.ErrNotExist where there is none.
func (f Files) ConsoleKey() ([]byte, error) { return f.read(f.consolePath()) }

// EnsureConsoleKey is ConsoleKey, or makes one; where the file is damaged, all
// bearers end.
func (f Files) EnsureConsoleKey() ([]byte, error) {
	const size = 32
	key, err := f.ConsoleKey()
	switch {
	case err == nil && len(key) == size:
		return key, nil
	case err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, platform.ErrCorrupt):
		return nil, err
	}
	key = make([]byte, size)
	if _, err := rand.Read(key); err != nil {
		return nil, fmt.Errorf("make console key: %w", err)
	}
	if err := platform.WriteFile(f.consolePath(), key, 0o600); err != nil && !disk.Unwritable(err) {
		return nil, err
	}
	return key, nil // where it is not on disk, bearers end with the node
}

// Files are the paths of the state files there may be, the marker first.
func (f Files) Files() []string {
	return []string{
		f.memberPath(), f.dir.NodeKey(), f.tunnelPath(), f.dir.TechnicianKey(), f.dir.View(), f.auditQueuePath(), f.checkpointsPath(), f.consolePath(),
		f.sharingPath(), f.exitPath(), f.ForwardsPath(), f.HostKeysPath(), f.NeighboursPath(), f.terminalHostsPath(), f.clientsPortPath(),
		f.sleepersPath(), f.proxyPath(), f.viewTailPath(), f.PublicNamePath(), f.PublicKeyPairPath(), f.PasskeysPath(),
	}
}

// HostKeysPath is the state file of the SSH keys of adopted hosts.
func (f Files) HostKeysPath() string { return f.dir.Path("host-keys") }

// NeighboursPath is a gateway's state file of the MAC addresses of its hosts.
func (f Files) NeighboursPath() string { return f.dir.Path("neighbours") }

// ForwardsPath is the state file of the forwards that are kept.
func (f Files) ForwardsPath() string {
	return f.dir.Path("forwards")
}

// PasskeysPath is the state file of the passkeys that sign in under the public name.
func (f Files) PasskeysPath() string { return f.dir.Path("passkeys") }

// PublicNamePath is the state file of a technician's public name, with the key of its ACME account.
func (f Files) PublicNamePath() string { return f.dir.Path("public-name") }

// PublicKeyPairPath is the state file of that name's certificate and private key.
func (f Files) PublicKeyPairPath() string { return f.dir.Path("public-name.key") }

// PublicCertificatePath is a plain PEM file of that certificate, which monitoring watches.
func (f Files) PublicCertificatePath() string { return f.dir.Path("public-name.pem") }

// Leave removes every trace of membership, keys included, the marker first.
func (f Files) Leave() error {
	for _, path := range f.Files() {
		if err := platform.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("remove %s: %w", path, err)
		}
	}
	var errs []error
	// The last three are a technician's copies for use without controllers.
	for _, path := range []string{f.View().LogDir(), f.dir.Raft(), f.dir.Fleet(), f.PublicCertificatePath(), f.dir.Path("register"), f.dir.Path("secrets"), f.dir.Path("continuity")} {
		errs = append(errs, platform.RemoveAll(path))
	}
	return errors.Join(append(errs, f.EndTerminals())...)
}

func (f Files) read(path string) ([]byte, error) {
	data, _, err := platform.ReadFile(path)
	return data, err
}

func (f Files) readJSON(path string, into any) error {
	data, err := f.read(path)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(data, into); err != nil {
		return fault.New(fault.Invalid, "%s: %w", path, err)
	}
	return nil
}

func (f Files) writeJSON(path string, v any) error {
	data, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("encode %s: %w", path, err)
	}
	return platform.WriteFile(path, data, 0o600)
}
