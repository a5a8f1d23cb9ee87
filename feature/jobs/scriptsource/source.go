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
	// Location is a folder, or whatever git clones.
	Location string
	// Ref is a branch or a tag. With it, a folder is read as a repository.
	Ref string
	// Path is the only folder within it that is read; empty is all.
	Path string
}

// File is one file of a source.
type File struct {
	// Path has slashes, and starts at the source's Path.
	Path string
	// Name is the script's, where the file has got as far as that.
	Name    string
	Content []byte
	// Skipped is why it is not imported. Faulty tells that it is meant as a script.
	Skipped string
	Faulty  bool
}

// entry is a file before it is read.
type entry struct {
	path string
	mode fs.FileMode
	size int64
	read func() ([]byte, error)
}

// Read lists the files, by path.
func (s Source) Read(ctx context.Context) ([]File, error) {
	within := path.Clean("./" + s.Path)
	if !fs.ValidPath(within) {
		return nil, fault.New(fault.Invalid, "the path %q leads out of the source", s.Path).Try("one such as scripts/linux")
	}
	info, err := os.Stat(s.Location)
	switch isFolder := err == nil && info.IsDir(); {
	case isFolder && s.Ref == "" && !isBare(s.Location):
		return readFolder(s.Location, within)
	case isFolder, err != nil && strings.Contains(s.Location, ":"):
		return s.readRepository(ctx, within)
	case err == nil:
		return nil, fault.New(fault.Invalid, "%s is a file, not a folder", s.Location).Try("warren script add")
	}
	return nil, fault.New(fault.NotFound, "there is no folder %s", s.Location).Try("a folder, or the URL of a git repository")
}

func readFolder(folder, within string) ([]File, error) {
	root, err := os.OpenRoot(folder)
	if err != nil {
		return nil, fault.New(fault.Invalid, "%w", err).Try("a folder that you may read")
	}
	defer root.Close()
	for p := within; p != "."; p = path.Dir(p) {
		if info, err := root.Lstat(p); err != nil || !info.IsDir() {
			return nil, noFolder(within)
		}
	}
	var entries []entry
	err = fs.WalkDir(root.FS(), within, func(p string, d fs.DirEntry, err error) error {
		e := entry{path: strings.TrimPrefix(p, within+"/"), read: func() ([]byte, error) { return readFile(root, p) }}
		switch {
		case err != nil:
			return fault.New(fault.Invalid, "%w", err).Try("a folder that you may read")
		case p != within && hidden(e.path) && d.IsDir():
			return fs.SkipDir
		case d.IsDir() || hidden(e.path):
			return nil
		case len(entries) == maxEntries:
			return tooMany(maxEntries, "files")
		}
		e.mode = d.Type()
		entries = append(entries, e)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return scripts(entries)
}

func readFile(root *os.Root, name string) ([]byte, error) {
	f, err := root.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, script.MaxFile+1))
}

func hidden(p string) bool { return strings.Contains("/"+p, "/.") }

func noFolder(within string) error {
	return fault.New(fault.NotFound, "the source has no folder %s", within).Try("another --path; links are not followed")
}

func tooMany(limit int, what string) error {
	return fault.New(fault.Invalid, "the source has more than %d %s", limit, what).Try("--path, to import one of its folders")
}

func scripts(entries []entry) (files []File, _ error) {
	slices.SortFunc(entries, func(a, b entry) int { return strings.Compare(a.path, b.path) })
	paths := map[string][]string{}
	size := 0
	for _, e := range entries {
		f := e.file()
		files = append(files, f)
		if f.Skipped != "" {
			continue
		}
		paths[f.Name] = append(paths[f.Name], f.Path)
		if len(paths) > maxScripts {
			return nil, tooMany(maxScripts, "scripts")
		}
		if size += len(f.Content); size > maxBytes {
			return nil, tooMany(maxBytes>>20, "MiB of scripts")
		}
	}
	// Neither wins, or a new file could replace a script by where it sorts.
	for i, f := range files {
		if same := paths[f.Name]; len(same) > 1 {
			other := same[(slices.Index(same, f.Path)+1)%len(same)]
			files[i] = File{Path: f.Path, Name: f.Name, Faulty: true, Skipped: fmt.Sprintf("%s has the same name: set name: in the header of one", other)}
		}
	}
	return files, nil
}

func (e entry) file() File {
	base := path.Base(e.path)
	ext := script.Extension(base)
	meant := slices.Contains([]string{".sh", ".bash", ".zsh", ".ps1", ".cmd", ".bat"}, ext)
	skip := func(why string) File { return File{Path: e.path, Skipped: why, Faulty: meant} }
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
	if err != nil {
		meant = true
		if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
			err = pathErr.Err
		}
		return skip("it cannot be read: " + err.Error())
	}
	// A #! line is also found in UTF-16 without a mark, so that such a script is refused, not skipped.
	start := textfile.DecodeStored(content[:min(len(content), 16)])
	if meant = meant || bytes.HasPrefix(start, []byte("#!")); !meant {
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
