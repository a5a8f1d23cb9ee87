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

// Files gives access to the files in one state directory, where a node keeps its keys, its
// membership and its copy of the mesh's state. Writing a state file keeps its previous generation,
// which is read instead if the file is damaged.
type Files struct{ dir platform.Dir }

// At returns the Files of dir, which need not exist.
func At(dir platform.Dir) Files { return Files{dir} }

// Dir returns the state directory.
func (f Files) Dir() platform.Dir { return f.dir }

func (f Files) tunnelPath() string { return f.dir.Path("tunnel.key") }
func (f Files) memberPath() string { return f.dir.Path("member") }

// NodeKey reads the machine's identity. The error is fs.ErrNotExist if there is none.
func (f Files) NodeKey() (identity.NodeKey, error) {
	seed, err := f.readFile(f.dir.NodeKey())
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

// Member is this machine's membership: its mesh, name and role.
type Member struct {
	Mesh     string `json:"mesh"`
	MeshName string `json:"mesh_name"`
	Name     string `json:"name"`
	Role     string `json:"role"`
	// Founder is true if the mesh was founded in this directory. Only the founder may bootstrap a
	// Raft cluster.
	Founder bool `json:"founder,omitempty"`
	// Pending is set while the machine's request to join waits for approval.
	Pending *Pending `json:"pending,omitempty"`
	// Controllers are the addresses from the invite, for the first contact, and the addresses at
	// which controllers have been verified since.
	Controllers []Controller `json:"controllers"`
	// OwnerUID is the local user who joined a private machine (BYOD), and 0 on other machines.
	OwnerUID int `json:"owner_uid,omitempty"`
	// Rescue is set only on a controller that was restored or recovered.
	Rescue Rescue `json:"rescue,omitzero"`
}

// Rescue describes the work that remains for the node after a controller's restore or recovery.
// Such a controller may have lost the latest signed changes, and collects them from the members.
type Rescue struct {
	Time time.Time `json:"time"`
	// Backup is when the restored backup was made. It is zero if the admin has gone back on purpose.
	Backup time.Time `json:"backup,omitzero"`
	// Entries is the length of the trust log in the backup, or without one at the first recovery.
	Entries uint64 `json:"entries,omitempty"`
	// Pending is set until most members have answered, or an admin has given up on them.
	Pending bool `json:"pending,omitempty"`
	// Answered are the IDs of the members that have answered while Pending is set.
	Answered []string `json:"answered,omitempty"`
	// Unheard are the IDs of the technicians' machines that had not answered when the wait ended by
	// itself, and have not connected since.
	Unheard []string `json:"unheard,omitempty"`
	// Removed are the IDs of the controllers that the restore has removed. They have to stay off,
	// so nobody waits for them.
	Removed []string `json:"removed,omitempty"`
	// Floor is that of the documents in the backup. It is nil until the node has begun their next
	// epoch.
	Floor *uint64 `json:"floor,omitempty"`
	// DiscardNewer says that only revocations are accepted from the members.
	DiscardNewer bool `json:"discard_newer,omitempty"`
	// From is the ID of the one member whose history counts, if an admin has chosen one.
	From string `json:"from,omitempty"`
	// Fenced are the IDs of controllers that only the members knew of, so nobody has revoked them.
	// They are kept out of the Raft cluster.
	Fenced []string `json:"fenced,omitempty"`
}

// Pending is an enrolment under way.
type Pending struct {
	// Invite is the invite's ID.
	Invite []byte `json:"invite"`
	// Offer is the signed invite, as protobuf.
	Offer []byte `json:"offer"`
	// Claim is this machine's signed request to join with that invite, as protobuf.
	Claim []byte `json:"claim"`
	// Phrase is the six words that the joining person and the approver compare.
	Phrase string `json:"phrase"`
	// Approval is true if a person has to approve the claim.
	Approval bool `json:"approval"`
	// Link is the whole invite link, until a controller has accepted the claim. While it is set,
	// the only other fields in use are Invite and Facts.
	Link string `json:"link,omitempty"`
	// Facts are the machine's description of itself, which will go into the claim.
	Facts map[string]string `json:"facts,omitempty"`
}

// KeepsLink reports whether the machine has an invite link that it could not use yet.
func (m Member) KeepsLink() bool { return m.Pending != nil && m.Pending.Link != "" }

// Controller is the node ID and the address of a controller.
type Controller struct {
	Node    string `json:"node"`
	Address string `json:"address"`
}

// MeshID parses Mesh.
func (m Member) MeshID() (identity.MeshID, error) { return identity.ParseMeshID(m.Mesh) }

// Member reads the membership. The error is fs.ErrNotExist if the directory belongs to no mesh.
func (f Files) Member() (Member, error) {
	var m Member
	return m, f.readJSON(f.memberPath(), &m)
}

// SaveMember stores the membership.
func (f Files) SaveMember(m Member) error { return f.writeJSON(f.memberPath(), m) }

// maxControllers limits the stored addresses. The oldest are dropped first.
const maxControllers = 32

// AddControllers stores addresses at which controllers were found. A running node reads them when
// no controller responds.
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

// View returns the storage of the machine's View, its verified copy of the mesh's state.
func (f Files) View() ViewFile { return ViewFile{f} }

// ViewFile implements view.Folder. A small View is stored whole. A long trust log is packed into
// files in LogDir, and then only the rest of the View, its tail, is stored, under another name.
type ViewFile struct{ files Files }

func (f Files) viewTailPath() string { return f.dir.Path("view-tail") }

// Load reads the stored View, or returns nil if there is none. If both files exist, the whole View
// wins: either an older version has written it since, or the tail was never acknowledged. A damaged
// tail counts as missing.
func (v ViewFile) Load() ([]byte, error) {
	data, err := v.files.readFile(v.files.dir.View())
	if !errors.Is(err, fs.ErrNotExist) {
		return data, err
	}

	data, err = v.files.readFile(v.files.viewTailPath())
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

// LogDir returns the directory of the packed trust log.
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

// AuditQueue returns the storage of the signed session events that are not in the audit log yet.
func (f Files) AuditQueue() AuditQueueFile { return AuditQueueFile{f} }

func (f Files) auditQueuePath() string  { return f.dir.Path("notebook") }
func (f Files) checkpointsPath() string { return f.dir.Path("checkpoints") }

// AuditQueueFile implements auditqueue.Storage.
type AuditQueueFile struct{ files Files }

// Load reads the audit queue, or returns nil if there is none. old reports that the data is from
// the file's previous generation.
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

// Checkpoints reads the controllers' signed hashes of the audit log, or returns nil if none are
// stored.
func (f Files) Checkpoints() ([]byte, error) {
	data, err := f.readFile(f.checkpointsPath())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return data, err
}

// SaveCheckpoints stores the audit log checkpoints that this machine has seen.
func (f Files) SaveCheckpoints(data []byte) error {
	return platform.WriteFile(f.checkpointsPath(), data, 0o600)
}

func (f Files) consolePath() string { return f.dir.Path("console.key") }

// ConsoleKey reads the key with which the console authenticates the tokens that it has issued. The
// error is fs.ErrNotExist if there is none.
func (f Files) ConsoleKey() ([]byte, error) { return f.readFile(f.consolePath()) }

// EnsureConsoleKey reads the console's key or creates one. A damaged key is replaced, which
// invalidates all tokens.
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
	return key, nil // if the key could not be written, tokens last until the node stops
}

// Files returns the paths of all possible state files, the membership file first.
func (f Files) Files() []string {
	return []string{
		f.memberPath(), f.dir.NodeKey(), f.tunnelPath(), f.dir.TechnicianKey(), f.dir.View(), f.auditQueuePath(), f.checkpointsPath(), f.consolePath(),
		f.sharingPath(), f.exitPath(), f.ForwardsPath(), f.HostKeysPath(), f.NeighboursPath(), f.terminalHostsPath(), f.clientsPortPath(),
		f.sleepersPath(), f.proxyPath(), f.viewTailPath(), f.PublicNamePath(), f.PublicKeyPairPath(), f.PasskeysPath(),
		f.APITokensPath(),
	}
}

// HostKeysPath returns the path of the file with the SSH keys of the LAN hosts behind a gateway.
func (f Files) HostKeysPath() string { return f.dir.Path("host-keys") }

// NeighboursPath returns the path of a gateway's file with the MAC addresses of its hosts.
func (f Files) NeighboursPath() string { return f.dir.Path("neighbours") }

// ForwardsPath returns the path of the file with the saved port forwards.
func (f Files) ForwardsPath() string {
	return f.dir.Path("forwards")
}

// APITokensPath returns the path of the file with the hashes of a service account's tokens.
func (f Files) APITokensPath() string { return f.dir.Path("api-tokens") }

// PasskeysPath returns the path of the file with the passkeys that sign in under the public name.
func (f Files) PasskeysPath() string { return f.dir.Path("passkeys") }

// PublicNamePath returns the path of the file with a technician's public name, the DNS name under
// which browsers reach their console, and its ACME account key.
func (f Files) PublicNamePath() string { return f.dir.Path("public-name") }

// PublicKeyPairPath returns the path of the public name's certificate and private key.
func (f Files) PublicKeyPairPath() string { return f.dir.Path("public-name.key") }

// PublicCertificatePath returns the path of a plain PEM copy of that certificate, for monitoring.
func (f Files) PublicCertificatePath() string { return f.dir.Path("public-name.pem") }

// Leave removes every trace of membership, including the keys. The membership file goes first.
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

func (f Files) readFile(path string) ([]byte, error) {
	data, _, err := platform.ReadFile(path)
	return data, err
}

func (f Files) readJSON(path string, into any) error {
	data, err := f.readFile(path)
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
