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

// Retention tells a holder what to do with its earlier backups when a new backup arrives.
type Retention string

const (
	// KeepNewest keeps the newest of the earlier backups beside the new backup.
	KeepNewest Retention = ""
	// SetAside moves the newest of the earlier backups into AsideFolder for a month. A restored
	// controller asks for this, since its new backups may lack data that the earlier backup has.
	SetAside Retention = "set-aside"
	// Discard deletes all earlier backups, because they are encrypted to a recovery key that has
	// been replaced.
	Discard Retention = "discard"
)

const (
	// retentionParameter is the query parameter that carries the Retention of an upload.
	retentionParameter = "earlier"
	// AsideFolder is the subfolder for backups that were set aside.
	AsideFolder = "before-restore"
	// asideLifetime is how long AsideFolder is kept after its last change.
	asideLifetime = 30 * 24 * time.Hour
)

// applyRetention sets aside or discards the earlier backups, as retention says. received is the
// name of the new backup. If several restores have each set a backup aside, only the first and the
// last of those backups are kept.
func (f *Folder) applyRetention(retention Retention, received string) error {
	earlier := slices.DeleteFunc(f.backupNames(), func(name string) bool { return name == received })
	f.removeExpiredAside()

	switch {
	case retention == Discard:
		return f.removeEntries(append(earlier, AsideFolder))
	case retention == SetAside && len(earlier) > 0:
		asideDir := filepath.Join(f.Dir, AsideFolder)
		last := len(earlier) - 1
		newest, toDelete := earlier[last], earlier[:last]
		// Of the backups that were set aside before, keep only the oldest.
		for i, name := range backupsIn(asideDir) {
			if i > 0 {
				toDelete = append(toDelete, filepath.Join(AsideFolder, name))
			}
		}

		if err := f.moveInto(asideDir, newest); err != nil {
			return err
		}
		return f.removeEntries(toDelete)
	}
	return nil
}

// removeExpiredAside deletes AsideFolder if asideLifetime has passed. It returns true if
// AsideFolder exists afterwards.
func (f *Folder) removeExpiredAside() bool {
	asideDir := filepath.Join(f.Dir, AsideFolder)
	info, err := os.Stat(asideDir)
	return err == nil && (time.Since(info.ModTime()) <= asideLifetime || os.RemoveAll(asideDir) != nil)
}

// clearBackups deletes the backups when this machine no longer has to hold any. AsideFolder stays
// until it expires, unless the machine is no longer eligible to hold backups.
func (f *Folder) clearBackups() error {
	f.mu.Lock()
	defer f.mu.Unlock()

	names := append(f.backupNames(), backend.IncomingFolder)
	if self, _ := f.Trust().Device(f.Self); !f.removeExpiredAside() || !Eligible(self) {
		names = append(names, AsideFolder)
	}

	err := f.removeEntries(names)
	_ = os.Remove(f.Dir) // fails while Dir still has a subfolder
	return err
}

// ArchiveFormerMesh moves the backups of a mesh that the machine has left into a subfolder, where
// no controller replaces or deletes them. It has to be called before the Folder is served.
func (f *Folder) ArchiveFormerMesh() error {
	names := f.backupNames()
	if f.removeExpiredAside() {
		names = append(names, AsideFolder)
	}

	if len(names) == 0 || f.loadIndex().Mesh == f.Trust().Mesh().String() {
		return nil
	}
	return f.moveInto(filepath.Join(f.Dir, "left-"+time.Now().UTC().Format(member.CopyTimeLayout)), names...)
}

// moveInto moves the named entries of the Folder into subfolder, and returns the first error.
func (f *Folder) moveInto(subfolder string, names ...string) error {
	err := os.MkdirAll(subfolder, 0o700)
	for _, name := range names {
		err = cmp.Or(err, os.Rename(filepath.Join(f.Dir, name), filepath.Join(subfolder, name)))
	}
	return err
}

// removeEntries deletes the named files and subfolders of the Folder.
func (f *Folder) removeEntries(names []string) (err error) {
	for _, name := range names {
		err = errors.Join(err, os.RemoveAll(filepath.Join(f.Dir, name)))
	}
	return err
}
