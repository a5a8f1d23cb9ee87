package holder

import (
	"context"
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"warren/consensus/archive"
	"warren/consensus/trust"
	"warren/feature/snapshots/backend"
	"warren/feature/snapshots/member"
	"warren/feature/snapshots/restic"
	"warren/feature/snapshots/signed"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/peertls"
)

const (
	// Path is the URL path at which a member serves its Folder. It lies below member.CopiesPath,
	// under a name that no store can have, so that controllers relay an admin's download from a
	// holder in the same way as from a store.
	Path = member.CopiesPath + "_held/"
	// reservedBytes is the disk space that stays free for the node itself.
	reservedBytes = 64_000_000
)

// Eligible reports whether a machine may hold backups of the controllers. It has to be a confirmed
// member that runs warren, and must be neither private nor admitted for a limited time.
func Eligible(d trust.Device) bool { return signed.IsManaged(d) && !d.Final }

// Folder stores and serves the controllers' backups that this machine holds.
type Folder struct {
	// Dir is created when the first backup arrives.
	Dir string
	// IndexFile is the path of the index, which records the backups' mesh and hashes. It lies
	// outside Dir.
	IndexFile string
	Self      identity.NodeID
	Trust     func() *trust.Log

	// mu is held while files are listed and deleted, since several controllers may upload at once.
	mu sync.Mutex
}

// Listing describes a Folder.
type Listing struct {
	Dir string `json:"dir"`
	// Newest is the name of the newest backup, or "" if there is none. Size is that backup's length
	// in bytes.
	Newest string `json:"newest"`
	Size   int64  `json:"size"`
	// BeforeRestore is the name of the last backup that was set aside after a restore, or "" if
	// there is none.
	BeforeRestore string `json:"before_restore,omitempty"`
	// Room is the size in bytes of the largest backup that the machine has space for.
	Room int64 `json:"room"`
}

// Routes returns the patterns under which ServeHTTP has to be mounted.
func Routes() []string {
	return []string{"GET " + Path + "{$}", "DELETE " + Path + "{$}", "GET " + Path + "{file}", "PUT " + Path + "{file}"}
}

// ServeHTTP lets controllers list, add and delete backups. An admin's machine may only read.
func (f *Folder) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if err := f.serveRequest(w, r); err != nil {
		restic.Refuse(w, err)
	}
}

func (f *Folder) serveRequest(w http.ResponseWriter, r *http.Request) error {
	log := f.Trust()
	from, _ := peertls.PeerFrom(r.Context())
	if err := member.CheckCopyAccess(r, from.ID, log); err != nil {
		return err
	}

	file := r.PathValue("file")
	switch {
	case r.Method == http.MethodDelete:
		return f.clearBackups()
	case file == "":
		f.removeDamaged()
		return json.NewEncoder(w).Encode(f.List())
	case !member.IsCopyName(file):
		return fault.New(fault.Invalid, "%.100q is not the name of a controller's backup", file)
	case r.Method == http.MethodPut:
		if self, _ := log.Device(f.Self); !Eligible(self) {
			return fault.New(fault.Denied, "a private, time-limited or unconfirmed machine holds no backup of a controller")
		}
		return f.receiveBackup(r.Context(), file, r)
	}

	// Every other request is a download.
	if !slices.Contains(f.backupNames(), file) {
		return fault.New(fault.NotFound, "the backup %s is no longer there", file).Try("again")
	}
	http.ServeFile(w, r, filepath.Join(f.Dir, file))
	return nil
}

func (f *Folder) backupNames() []string { return backupsIn(f.Dir) }

// backupsIn returns the names of the backups in a folder, the oldest first.
func backupsIn(dir string) (names []string) {
	entries, _ := os.ReadDir(dir) // an unreadable folder has no usable backups
	for _, entry := range entries {
		if member.IsCopyName(entry.Name()) {
			names = append(names, entry.Name())
		}
	}
	return names
}

// List describes the folder as it is now.
func (f *Folder) List() Listing {
	// Measure the free space in Dir, which may be a disk of its own, or in its parent if Dir does
	// not exist yet.
	spaceDir := f.Dir
	if _, err := os.Stat(spaceDir); err != nil {
		spaceDir = filepath.Dir(f.Dir)
	}
	listing := Listing{Dir: f.Dir, Room: backend.Folder(spaceDir).Free() - reservedBytes}

	for _, name := range f.backupNames() {
		if info, err := os.Stat(filepath.Join(f.Dir, name)); err == nil {
			listing.Newest = name
			listing.Size = info.Size()
		}
	}
	for _, name := range backupsIn(filepath.Join(f.Dir, AsideFolder)) {
		listing.BeforeRestore = name
	}
	return listing
}

// receiveBackup stores the request's body under the name file, and removes the backups that it
// supersedes.
func (f *Folder) receiveBackup(ctx context.Context, file string, r *http.Request) error {
	if r.ContentLength <= 0 || r.ContentLength > min(archive.MaxSize, f.List().Room) {
		return ErrNoRoom
	}
	if err := os.MkdirAll(f.Dir, 0o700); err != nil {
		return err
	}

	folder := backend.Folder(f.Dir)
	folder.RemoveStaleUploads()
	if err := folder.Put(ctx, file, r.Body, r.ContentLength, r.Header.Get(member.SumHeader)); err != nil {
		return err
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.addToIndex(file, r.Header.Get(member.SumHeader)); err != nil {
		return err
	}

	if err := f.applyRetention(Retention(r.URL.Query().Get(retentionParameter)), file); err != nil {
		return err
	}
	for _, name := range supersededNames(f.backupNames(), file) {
		if err := folder.Delete(ctx, name); err != nil {
			return err
		}
	}
	return nil
}

// supersededNames returns the backups to delete: all of names, which are sorted by time, except
// received and its predecessor. A name after received comes from a clock that was ahead. One such
// name is kept only if received has no predecessor.
func supersededNames(names []string, received string) []string {
	index := slices.Index(names, received)
	if index < 0 || len(names) <= 2 { // another controller's upload may have removed received already
		return nil
	}
	firstKept := max(0, index-1)
	return slices.Delete(names, firstKept, firstKept+2)
}
