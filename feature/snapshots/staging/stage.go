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

// Prefix begins the name of every hidden folder.
const Prefix = ".warren-restore-"

// Journal is a folder with one file for each hidden folder, which holds its path. After a crash, the
// next start finds them there.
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

// add ignores failures: a full system disk is no reason to refuse a restore to another disk.
func (j Journal) add(path string) {
	if err := os.MkdirAll(string(j), 0o700); err == nil {
		_ = os.WriteFile(filepath.Join(string(j), filepath.Base(path)), []byte(path), 0o600)
	}
}

// Remove removes a hidden folder and its record. It leaves a path alone that lacks Prefix.
func (j Journal) Remove(path string) error {
	name := filepath.Base(path)
	if !strings.HasPrefix(name, Prefix) {
		return nil
	}

	err := os.RemoveAll(path)
	if err != nil {
		unlockFolders(path)
		err = os.RemoveAll(path)
	}
	return errors.Join(err, os.RemoveAll(filepath.Join(string(j), name)))
}

// unlockFolders makes restored folders writable, as far as it can.
func unlockFolders(path string) {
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

// hiddenFolder is a new folder that no other user can enter.
type hiddenFolder struct {
	*folder
	parent *folder
}

// Stage holds the fetched files of a restore until they are placed.
type Stage struct {
	journal Journal
	report  *Report
	// target is the folder below which the files get their whole paths.
	target *folder
	// hidden begins with the folder that restic restores into. The others are on further disks.
	hidden []*hiddenFolder
}

// New creates the folder dir if it is missing, and a stage in it. near is a path of the backup. The
// stage lies as close to that path as it can, so that placing files is only renaming. The stage adds to
// report what it does.
func New(ctx context.Context, dir, near string, journal Journal, report *Report) (*Stage, error) {
	target, err := makeFolder(ctx, filepath.Clean(dir))
	if err != nil {
		return nil, err
	}

	s := &Stage{journal: journal, report: report, target: target}
	for place := path.Clean("/" + near); ; place = path.Dir(place) {
		parent, err := target.open(ctx, place[1:])
		if err == nil {
			_, err = s.addHiddenFolder(ctx, parent)
			parent.close()
		}
		if err == nil {
			return s, nil
		}
		if place == "/" {
			target.close()
			return nil, withoutPath(err)
		}
	}
}

func (s *Stage) addHiddenFolder(ctx context.Context, in *folder) (*hiddenFolder, error) {
	if err := in.checkWrite(ctx, nil); err != nil {
		return nil, err
	}
	parent, err := in.child(".")
	if err != nil {
		return nil, err
	}

	name := hiddenName()
	created, err := createPrivate(parent, name)
	if err != nil {
		_ = os.Remove(parent.at(name)) // it may not exist
		parent.close()
		return nil, err
	}
	s.journal.add(created.path)
	hidden := &hiddenFolder{folder: created, parent: parent}
	s.hidden = append(s.hidden, hidden)
	return hidden, nil
}

func hiddenName() string { return Prefix + strings.ToLower(rand.Text()[:12]) }

func createPrivate(parent *folder, name string) (*folder, error) {
	if err := os.Mkdir(parent.at(name), 0o700); err != nil {
		return nil, err
	}
	created, err := parent.newChild(name)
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

// checkOwner fails if a user has swapped a new folder for their own. It compares the folder with a new
// file, since a file server may give root's files to another account.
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

// Path returns the path of an entry in the stage. Another process needs to inherit Folder to use it.
func (s *Stage) Path(name string) string { return s.hidden[0].at(name) }

// Folder returns the stage's handle.
func (s *Stage) Folder() *os.File { return s.hidden[0].file }

// Close removes the stage, with all that was not placed.
func (s *Stage) Close() (err error) {
	for _, hidden := range s.hidden {
		hidden.close()
		err = errors.Join(err, s.journal.Remove(hidden.parent.at(filepath.Base(hidden.path))))
		hidden.parent.close()
	}
	s.target.close()
	return err
}
