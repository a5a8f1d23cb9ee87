package staging

import (
	"context"
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
)

// HiddenPrefix begins the name of every hidden folder in which a restore stages files.
const HiddenPrefix = ".warren-restore-"

// Journal is the path of a folder that records the hidden folders of running restores, so that the
// node can remove them after a crash. It has one file for each hidden folder, containing that
// folder's path.
type Journal string

// Entries returns the paths of the hidden folders.
func (j Journal) Entries() (paths []string) {
	records, _ := os.ReadDir(string(j)) // the folder may not exist
	for _, record := range records {
		if path, err := os.ReadFile(filepath.Join(string(j), record.Name())); err == nil {
			paths = append(paths, string(path))
		}
	}
	return paths
}

// recordFolder adds a hidden folder to the journal. It ignores failures, since a full system disk
// is no reason to refuse a restore to another disk.
func (j Journal) recordFolder(path string) {
	if err := os.MkdirAll(string(j), 0o700); err == nil {
		_ = os.WriteFile(filepath.Join(string(j), filepath.Base(path)), []byte(path), 0o600)
	}
}

// Remove removes a hidden folder and its record. It does nothing unless the folder's name begins
// with HiddenPrefix.
func (j Journal) Remove(path string) error {
	name := filepath.Base(path)
	if !strings.HasPrefix(name, HiddenPrefix) {
		return nil
	}

	err := os.RemoveAll(path)
	if err != nil {
		makeFoldersWritable(path)
		err = os.RemoveAll(path)
	}
	return errors.Join(err, os.RemoveAll(filepath.Join(string(j), name)))
}

// makeFoldersWritable makes the folders at and below path writable, so that their entries can be
// removed. It ignores failures.
func makeFoldersWritable(path string) {
	file, err := openFolder(path)
	if err != nil {
		return
	}
	defer file.Close()

	root, err := os.OpenRoot(pinnedPath(&folder{file: file, path: path}))
	if err != nil {
		return
	}
	defer root.Close()

	_ = fs.WalkDir(root.FS(), ".", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() {
			_ = root.Chmod(path, 0o700)
		}
		return nil
	})
}

// hiddenFolder is a temporary folder for staged files, which no other user can enter.
type hiddenFolder struct {
	*folder
	parent *folder
}

// Stage holds the fetched files of a restore until they are placed.
type Stage struct {
	journal Journal
	report  *Report
	// target is the restore's destination. Each file is placed below it, under its full path in the
	// backup.
	target *folder
	// hidden[0] is the folder that restic restores into. Any further hidden folders are on other
	// disks.
	hidden []*hiddenFolder
}

// New creates the destination folder dir if it is missing, and a Stage below it. near is a path in
// the backup. The Stage is created as close as possible to that path's destination, so that placing
// files needs only renames. The Stage records its results in report.
func New(ctx context.Context, dir, near string, journal Journal, report *Report) (*Stage, error) {
	target, err := makeFolder(ctx, filepath.Clean(dir))
	if err != nil {
		return nil, err
	}

	s := &Stage{journal: journal, report: report, target: target}
	// Try near, and then each folder above it.
	for candidate := path.Clean("/" + near); ; candidate = path.Dir(candidate) {
		parent, err := target.openPath(ctx, candidate[1:])
		if err == nil {
			_, err = s.addHiddenFolder(ctx, parent)
			parent.close()
		}
		if err == nil {
			return s, nil
		}
		if candidate == "/" {
			target.close()
			return nil, withoutPath(err)
		}
	}
}

// addHiddenFolder creates a hidden folder in location, and adds it to the stage and the journal.
func (s *Stage) addHiddenFolder(ctx context.Context, location *folder) (*hiddenFolder, error) {
	if err := location.checkWrite(ctx, nil); err != nil {
		return nil, err
	}
	parent, err := location.openChild(".")
	if err != nil {
		return nil, err
	}

	name := randomHiddenName()
	created, err := createPrivateFolder(parent, name)
	if err != nil {
		_ = os.Remove(parent.entryPath(name)) // it may not exist
		parent.close()
		return nil, err
	}

	s.journal.recordFolder(created.path)
	hidden := &hiddenFolder{folder: created, parent: parent}
	s.hidden = append(s.hidden, hidden)
	return hidden, nil
}

func randomHiddenName() string { return HiddenPrefix + strings.ToLower(rand.Text()[:12]) }

func createPrivateFolder(parent *folder, name string) (*folder, error) {
	if err := os.Mkdir(parent.entryPath(name), 0o700); err != nil {
		return nil, err
	}
	created, err := parent.openCreatedChild(name)
	if err != nil {
		return nil, err
	}

	if err := checkOwner(created); err != nil {
		created.close()
		return nil, err
	}
	_ = MakePrivate(pinnedPath(created), true) // some file systems have no permissions
	return created, nil
}

// checkOwner fails if a user has replaced the newly created folder f with a folder of their own. It
// compares the folder's owner with the owner of a new file, and not with root, since a file server
// may give root's files to another account.
func checkOwner(f *folder) error {
	file, err := os.CreateTemp(pinnedPath(f), "owner-")
	if err != nil {
		return err
	}
	defer file.Close()

	fileInfo, fileErr := file.Stat()
	folderInfo, folderErr := f.file.Stat()
	if fileErr != nil || folderErr != nil || ownerOf(fileInfo) != ownerOf(folderInfo) {
		return errors.New("another user has replaced the restore's hidden folder")
	}
	return nil
}

// Path returns the path of an entry in the stage. A child process can use the path only if it
// inherits Folder.
func (s *Stage) Path(name string) string { return s.hidden[0].entryPath(name) }

// Folder returns the open hidden folder that restic restores into.
func (s *Stage) Folder() *os.File { return s.hidden[0].file }

// Close removes the stage's hidden folders, with any files that were not placed.
func (s *Stage) Close() (err error) {
	for _, hidden := range s.hidden {
		hidden.close()
		err = errors.Join(err, s.journal.Remove(hidden.parent.entryPath(filepath.Base(hidden.path))))
		hidden.parent.close()
	}
	s.target.close()
	return err
}
