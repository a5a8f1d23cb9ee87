package holder

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	"warren/feature/snapshots/backend"
	"warren/feature/snapshots/member"
)

// Earlier says what becomes of a holder's backups when a new one arrives.
type Earlier string

const (
	// KeepNewest keeps the newest of them.
	KeepNewest Earlier = ""
	// SetAside keeps the newest for a month. It is for a restored controller, whose own backups may lack
	// what that one has.
	SetAside Earlier = "set-aside"
	// Discard deletes all, since a recovery key opens them that has been replaced.
	Discard Earlier = "discard"
)

const (
	// earlierParameter carries the Earlier of an upload.
	earlierParameter = "earlier"
	// AsideFolder is the subfolder for the backup that was set aside, and keptAfterRestore how long it stays.
	AsideFolder      = "before-restore"
	keptAfterRestore = 30 * 24 * time.Hour
)

// settleEarlier sets aside or discards the backups other than the received one. Of those that several
// restores have set aside, the first and the last stay.
func (f *Folder) settleEarlier(fate Earlier, received string) error {
	earlier := slices.DeleteFunc(f.files(), func(name string) bool { return name == received })
	f.expireAside()
	switch {
	case fate == Discard:
		return f.discard(append(earlier, AsideFolder))
	case fate == SetAside && len(earlier) > 0:
		aside := filepath.Join(f.Dir, AsideFolder)
		last := len(earlier) - 1
		newest, needless := earlier[last], earlier[:last]
		for i, name := range backupsIn(aside) {
			if i > 0 {
				needless = append(needless, filepath.Join(AsideFolder, name))
			}
		}
		if err := f.moveInto(aside, newest); err != nil {
			return err
		}
		return f.discard(needless)
	}
	return nil
}

// expireAside deletes the backup that was set aside once its time is over, and reports whether one is left.
func (f *Folder) expireAside() bool {
	aside := filepath.Join(f.Dir, AsideFolder)
	info, err := os.Stat(aside)
	return err == nil && (time.Since(info.ModTime()) <= keptAfterRestore || os.RemoveAll(aside) != nil)
}

// release deletes the backups of a machine that no longer has to hold any. The one that was set aside stays
// for its time, unless the machine may not have it.
func (f *Folder) release() error {
	f.pruning.Lock()
	defer f.pruning.Unlock()
	names := append(f.files(), backend.IncomingFolder)
	if self, _ := f.Trust().Device(f.Self); !f.expireAside() || !Eligible(self) {
		names = append(names, AsideFolder)
	}

	err := f.discard(names)
	_ = os.Remove(f.Dir) // it stays while it has a subfolder
	return err
}

// Claim moves the backups of a mesh that the machine has left into a subfolder, where no controller
// replaces or deletes them. It has to be called before the folder is served.
func (f *Folder) Claim() error {
	names := f.files()
	if f.expireAside() {
		names = append(names, AsideFolder)
	}
	if len(names) == 0 || f.loadIndex().Mesh == f.Trust().Mesh().String() {
		return nil
	}
	return f.moveInto(filepath.Join(f.Dir, "left-"+time.Now().UTC().Format(member.CopyTimeLayout)), names...)
}

func (f *Folder) moveInto(subfolder string, names ...string) error {
	err := os.MkdirAll(subfolder, 0o700)
	for _, name := range names {
		err = cmp.Or(err, os.Rename(filepath.Join(f.Dir, name), filepath.Join(subfolder, name)))
	}
	return err
}

// discard deletes some entries of the folder.
func (f *Folder) discard(names []string) (err error) {
	for _, name := range names {
		err = errors.Join(err, os.RemoveAll(filepath.Join(f.Dir, name)))
	}
	return err
}
