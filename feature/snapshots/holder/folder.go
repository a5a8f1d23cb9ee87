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
	// Path is where a member serves its Folder. It lies among the stores' copies, under a name that no
	// store can have, so that controllers relay an admin's download in the same way.
	Path = member.CopiesPath + "_held/"
	// reserve is how many bytes stay free for the node itself.
	reserve = 64_000_000
)

// Eligible reports whether a machine may hold backups of the controllers: it is a confirmed member that
// runs warren, and is neither private nor admitted for a limited time.
func Eligible(d trust.Device) bool { return signed.Managed(d) && !d.Final }

// Folder is the backups of controllers that this machine holds.
type Folder struct {
	// Dir is created when the first backup arrives.
	Dir string
	// IndexFile is outside Dir, and has the index.
	IndexFile string
	Self      identity.NodeID
	Trust     func() *trust.Log

	// pruning is held while files are listed and deleted, since several controllers may send at once.
	pruning sync.Mutex
}

// Listing describes a Folder.
type Listing struct {
	Dir string `json:"dir"`
	// Newest is the name of the newest backup, or "", and Size its length in bytes.
	Newest string `json:"newest"`
	Size   int64  `json:"size"`
	// BeforeRestore is the name of the last backup that was set aside, or "".
	BeforeRestore string `json:"before_restore,omitempty"`
	// Room is the size of the largest backup that the machine would take now.
	Room int64 `json:"room"`
}

// Routes returns the patterns under which ServeHTTP has to be mounted.
func Routes() []string {
	return []string{"GET " + Path + "{$}", "DELETE " + Path + "{$}", "GET " + Path + "{file}", "PUT " + Path + "{file}"}
}

// ServeHTTP lets controllers list, add and delete backups. An admin's machine may only read.
func (f *Folder) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if err := f.serve(w, r); err != nil {
		restic.Refuse(w, err)
	}
}

func (f *Folder) serve(w http.ResponseWriter, r *http.Request) error {
	log := f.Trust()
	from, _ := peertls.PeerFrom(r.Context())
	if err := member.CheckCopyAccess(r, from.ID, log); err != nil {
		return err
	}

	file := r.PathValue("file")
	switch {
	case r.Method == http.MethodDelete:
		return f.release()
	case file == "":
		f.removeDamaged()
		return json.NewEncoder(w).Encode(f.List())
	case !member.IsCopyName(file):
		return fault.New(fault.Invalid, "%.100q is not the name of a controller's backup", file)
	case r.Method == http.MethodPut:
		if self, _ := log.Device(f.Self); !Eligible(self) {
			return fault.New(fault.Denied, "a private, time-limited or unconfirmed machine holds no backup of a controller")
		}
		return f.receive(r.Context(), file, r)
	}

	if !slices.Contains(f.files(), file) {
		return fault.New(fault.NotFound, "the backup %s is no longer there", file).Try("again")
	}
	http.ServeFile(w, r, filepath.Join(f.Dir, file))
	return nil
}

func (f *Folder) files() []string { return backupsIn(f.Dir) }

// backupsIn returns the names of the backups in a folder, the oldest first.
func backupsIn(dir string) (names []string) {
	entries, _ := os.ReadDir(dir) // a folder that cannot be read has none that could be restored
	for _, entry := range entries {
		if member.IsCopyName(entry.Name()) {
			names = append(names, entry.Name())
		}
	}
	return names
}

// List describes the folder as it is now.
func (f *Folder) List() Listing {
	measured := f.Dir // it may be a disk of its own
	if _, err := os.Stat(measured); err != nil {
		measured = filepath.Dir(f.Dir)
	}
	listing := Listing{Dir: f.Dir, Room: backend.Folder(measured).Free() - reserve}

	for _, name := range f.files() {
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

func (f *Folder) receive(ctx context.Context, file string, r *http.Request) error {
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

	f.pruning.Lock()
	defer f.pruning.Unlock()
	if err := f.addToIndex(file, r.Header.Get(member.SumHeader)); err != nil {
		return err
	}
	if err := f.settleEarlier(Earlier(r.URL.Query().Get(earlierParameter)), file); err != nil {
		return err
	}
	for _, name := range superseded(f.files(), file) {
		if err := folder.Delete(ctx, name); err != nil {
			return err
		}
	}
	return nil
}

// superseded returns all of the sorted names but two: the one that has just been received, and the one
// before it. A later name is from a clock that was ahead, and stays only if there is no earlier one.
func superseded(names []string, received string) []string {
	index := slices.Index(names, received)
	if index < 0 || len(names) <= 2 { // another controller's backup may have superseded it already
		return nil
	}
	first := max(0, index-1)
	return slices.Delete(names, first, first+2)
}
