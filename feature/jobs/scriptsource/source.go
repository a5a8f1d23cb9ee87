package scriptsource

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"warren/fleet/script"
	"warren/internal/textfile"
	"warren/node/client"
	"warren/node/fault"
)

// Limits of one import.
const (
	maxEntries = 10_000
	maxScripts = 500
	maxBytes   = 16 << 20
)

// Source is a folder or a repository.
type Source struct {
	// Location is a folder, or anything that git can clone.
	Location string
	// Ref is a branch or a tag. If it is set, a folder is read as a repository.
	Ref string
	// Path restricts the import to one folder within the source. If it is empty, the whole source
	// is read.
	Path string
}

// File is one file of a source.
type File struct {
	// Path is separated by slashes, and is relative to Source.Path.
	Path string
	// Name is the script's name. It is empty if the file was skipped before its name was known.
	Name    string
	Content []byte
	// Skipped is the reason why the file is not imported, or empty if it is. Faulty is true if a
	// skipped file is meant to be a script.
	Skipped string
	Faulty  bool
}

// entry is a file that has been listed but not read yet.
type entry struct {
	path string
	mode fs.FileMode
	size int64
	read func() ([]byte, error)
}

// Read returns the files of the source, sorted by path.
func (s Source) Read(ctx context.Context) ([]File, error) {
	subdir := path.Clean("./" + s.Path)
	if !fs.ValidPath(subdir) {
		return nil, fault.New(fault.Invalid, "the path %q leads out of the source", s.Path).Try("one such as scripts/linux")
	}

	info, err := os.Stat(s.Location)
	switch isFolder := err == nil && info.IsDir(); {
	case isFolder && s.Ref == "" && !isBareRepository(s.Location):
		return readFolder(s.Location, subdir)
	// The location is a folder that has to be read with git, or it is no local path and looks like
	// a URL.
	case isFolder, err != nil && strings.Contains(s.Location, ":"):
		return s.readRepository(ctx, subdir)
	case err == nil:
		return nil, fault.New(fault.Invalid, "%s is a file, not a folder", s.Location).Try("warren script add")
	}
	return nil, fault.New(fault.NotFound, "there is no folder %s", s.Location).Try("a folder, or the URL of a git repository")
}

func readFolder(folder, subdir string) ([]File, error) {
	root, err := os.OpenRoot(folder)
	if err != nil {
		return nil, fault.New(fault.Invalid, "%w", err).Try("a folder that you may read")
	}
	defer root.Close()

	// No part of subdir may be a symbolic link.
	for p := subdir; p != "."; p = path.Dir(p) {
		if info, err := root.Lstat(p); err != nil || !info.IsDir() {
			return nil, noFolderError(subdir)
		}
	}

	var entries []entry
	err = fs.WalkDir(root.FS(), subdir, func(p string, d fs.DirEntry, err error) error {
		e := entry{path: strings.TrimPrefix(p, subdir+"/"), read: func() ([]byte, error) { return readFile(root, p) }}
		switch {
		case err != nil:
			return fault.New(fault.Invalid, "%w", err).Try("a folder that you may read")
		case p != subdir && isHidden(e.path) && d.IsDir():
			return fs.SkipDir
		case d.IsDir() || isHidden(e.path):
			return nil
		case len(entries) == maxEntries:
			return tooManyError(maxEntries, "files")
		}
		e.mode = d.Type()
		entries = append(entries, e)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return readScripts(entries)
}

func readFile(root *os.Root, name string) ([]byte, error) {
	f, err := root.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, script.MaxFile+1))
}

func isHidden(p string) bool { return strings.Contains("/"+p, "/.") }

func noFolderError(subdir string) error {
	return fault.New(fault.NotFound, "the source has no folder %s", subdir).Try("another --path; links are not followed")
}

func tooManyError(limit int, unit string) error {
	return fault.New(fault.Invalid, "the source has more than %d %s", limit, unit).Try("--path, to import one of its folders")
}

// readScripts reads the entries, and returns their files sorted by path. It fails if the scripts
// exceed the limits of an import.
func readScripts(entries []entry) (files []File, _ error) {
	slices.SortFunc(entries, func(a, b entry) int { return strings.Compare(a.path, b.path) })

	pathsByName := map[string][]string{}
	size := 0
	for _, e := range entries {
		f := e.readScript()
		files = append(files, f)
		if f.Skipped != "" {
			continue
		}
		pathsByName[f.Name] = append(pathsByName[f.Name], f.Path)
		if len(pathsByName) > maxScripts {
			return nil, tooManyError(maxScripts, "scripts")
		}
		if size += len(f.Content); size > maxBytes {
			return nil, tooManyError(maxBytes>>20, "MiB of scripts")
		}
	}

	// Skip all scripts that share a name. If the first one won, a new file could replace a script
	// just by sorting before it.
	for i, f := range files {
		if same := pathsByName[f.Name]; len(same) > 1 {
			other := same[(slices.Index(same, f.Path)+1)%len(same)]
			files[i] = File{Path: f.Path, Name: f.Name, Faulty: true, Skipped: fmt.Sprintf("%s has the same name: set name: in the header of one", other)}
		}
	}
	return files, nil
}

// readScript reads the entry, and returns it as a script or with the reason why it is skipped.
func (e entry) readScript() File {
	base := path.Base(e.path)
	ext := script.Extension(base)
	meantAsScript := slices.Contains([]string{".sh", ".bash", ".zsh", ".ps1", ".cmd", ".bat"}, ext)
	skip := func(reason string) File { return File{Path: e.path, Skipped: reason, Faulty: meantAsScript} }

	switch {
	case e.mode&fs.ModeSymlink != 0:
		return File{Path: e.path, Skipped: "it is a symbolic link"}
	case e.mode.IsDir():
		return File{Path: e.path, Skipped: "it is a submodule"}
	case !e.mode.IsRegular():
		return File{Path: e.path, Skipped: "it is not a regular file"}
	case strings.HasSuffix(base, "~") || slices.Contains([]string{".bak", ".orig", ".old"}, ext):
		return skip("it is a backup")
	case e.size > script.MaxFile:
		return skip(script.ErrTooLarge.Error())
	}

	content, err := e.read()
	// A file that cannot be read may be a script, so it counts as faulty.
	if err != nil {
		meantAsScript = true
		if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
			err = pathErr.Err
		}
		return skip("it cannot be read: " + err.Error())
	}

	// The decoding also finds a #! line in UTF-16 without a byte order mark, so that such a script
	// is reported as faulty, and not just skipped.
	start := textfile.DecodeStored(content[:min(len(content), 16)])
	if meantAsScript = meantAsScript || bytes.HasPrefix(start, []byte("#!")); !meantAsScript {
		return skip("it is not a .sh, .ps1, .cmd or .bat file, and has no #! line")
	}

	s, err := client.ParseScript(base, content)
	switch {
	case err != nil:
		return skip(fault.Of(err).Message)
	case s.GetName() == "":
		return skip("its file name gives no name of a-z, 0-9 and -: set name: in its header")
	}
	return File{Path: e.path, Name: s.GetName(), Content: content}
}
