package remotefs

import (
	"archive/zip"
	"context"
	"fmt"
	"io"
	"io/fs"
	"path"
	"regexp"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

const (
	// skippedName is the file in an archive that lists the entries that were left out or
	// renamed.
	skippedName = "warren-skipped.txt"
	// entryOverhead is about what ZIP's headers add to an entry, in bytes.
	entryOverhead = 160
)

// downloadArchive lists the trees at roots, and calls use with a Download that streams them as the
// ZIP archive name.zip.
func (f *FS) downloadArchive(ctx context.Context, name string, roots []Path, use func(Download) error) error {
	all, err := f.listTree(ctx, roots)
	if err != nil {
		return err
	}
	if len(all) == 1 && all[0].err != nil {
		return all[0].err
	}

	d := Download{Name: safeName(name) + ".zip", Archive: true, Send: func(ctx context.Context, w io.Writer) (Deviations, error) {
		a := archive{from: f, zip: zip.NewWriter(w), buf: make([]byte, windowSize), usedNames: map[string]bool{skippedName: true}}
		err := a.writeEntries(ctx, all)
		return a.deviations, err
	}}

	for _, entry := range all {
		d.Size += entryOverhead
		if entry.mode.IsRegular() {
			d.Size += entry.size
		}
	}
	return use(d)
}

// archive writes a device's tree as ZIP. It compresses nothing, because the data has crossed the
// network already.
type archive struct {
	from       *FS
	zip        *zip.Writer
	buf        []byte
	usedNames  map[string]bool // in lower case, because some file systems ignore case
	notes      []string        // the lines of the file skippedName
	deviations Deviations
}

func (a *archive) writeEntries(ctx context.Context, all []treeEntry) error {
	folders := map[int]string{} // each folder's name in the archive, by its index in all
	for i, entry := range all {
		if err := ctx.Err(); err != nil {
			return err
		}

		name := a.chooseName(folders[entry.parent], entry, i)

		var err error
		switch entry.mode.Type() {
		case fs.ModeDir:
			folders[i] = name + "/"
			if _, err = a.createEntry(folders[i], entry); err == nil && entry.err != nil {
				err = a.skipOrFail(name, entry.err)
			}
		case fs.ModeSymlink:
			err = a.addLink(name, entry)
		case 0: // a regular file
			err = a.addFile(ctx, name, entry)
		default:
			a.recordSkipped(name, "not a regular file")
		}
		if err != nil {
			return err
		}
	}

	if len(a.notes) > 0 {
		if err := a.addText(skippedName, treeEntry{mode: 0o644, modified: time.Now()}, strings.Join(a.notes, "")); err != nil {
			return err
		}
	}
	return a.zip.Close()
}

// chooseName returns an entry's path in the archive, and notes it if the entry has another name
// there. number tells it from an earlier entry of the same name.
func (a *archive) chooseName(folder string, entry treeEntry, number int) string {
	original := entry.path.base()
	name := safeName(original)
	for a.usedNames[strings.ToLower(folder+name)] {
		extension := path.Ext(name)
		if entry.mode.IsDir() || extension == name {
			extension = ""
		}
		name = fmt.Sprintf("%s~%d%s", strings.TrimSuffix(name, extension), number, extension)
	}
	a.usedNames[strings.ToLower(folder+name)] = true

	if name != original {
		a.notes = append(a.notes, fmt.Sprintf("%s: renamed from %q, which some systems forbid or take for another name\n", folder+name, original))
		a.deviations.Renamed++
	}
	return folder + name
}

// createEntry starts an entry. It drops setuid bits, and write permission for group and others.
func (a *archive) createEntry(name string, entry treeEntry) (io.Writer, error) {
	header := &zip.FileHeader{Name: name, Modified: entry.modified}
	header.SetMode(entry.mode & (fs.ModeType | 0o755))
	return a.zip.CreateHeader(header)
}

func (a *archive) addText(name string, entry treeEntry, text string) error {
	w, err := a.createEntry(name, entry)
	if err == nil {
		_, err = io.WriteString(w, text)
	}
	return err
}

func (a *archive) addFile(ctx context.Context, name string, entry treeEntry) error {
	src, err := a.from.openSource(entry.path, entry.size, a.buf)
	if err != nil {
		return a.skipOrFail(name, err)
	}
	defer src.file.Close()

	w, err := a.createEntry(name, entry)
	if err != nil {
		return err
	}
	return src.copyTo(ctx, w)
}

// addLink adds a symbolic link only if it points downwards. Whether a target with ".." stays inside
// the archive depends on other links, and on which names the unpacking system treats as equal.
func (a *archive) addLink(name string, entry treeEntry) error {
	to, err := a.from.client.ReadLink(string(entry.path))
	if err != nil {
		return a.skipOrFail(name, toFault(entry.path, err))
	}

	for part := range strings.SplitSeq(strings.TrimSuffix(to, "/"), "/") {
		if part != "." && part != safeName(part) {
			a.recordSkipped(name, fmt.Sprintf("a link to %.200q", to))
			return nil
		}
	}
	return a.addText(name, entry, to)
}

// skipOrFail records the entry as skipped if err concerns only that entry. Otherwise it returns
// err.
func (a *archive) skipOrFail(name string, err error) error {
	if !isSkippable(err) {
		return err
	}
	a.recordSkipped(name, err.Error())
	return nil
}

func (a *archive) recordSkipped(name, reason string) {
	a.notes = append(a.notes, name+": "+reason+"\n")
	a.deviations.Skipped++
}

// reservedName matches the names of Windows' devices.
var reservedName = regexp.MustCompile(`(?i)^(con|conin\$|conout\$|prn|aux|nul|(com|lpt)[0-9¹²³]) *(\.|$)`)

// safeName turns name into a valid, ordinary file name on Linux, macOS and Windows.
func safeName(name string) string {
	name = strings.Map(func(r rune) rune {
		if r == utf8.RuneError || unicode.In(r, unicode.Cc, unicode.Bidi_Control) || strings.ContainsRune(`/\:*?"<>|`, r) {
			return '_'
		}
		return r
	}, name)

	if name == "" || strings.TrimRight(name, ". ") != name { // Windows drops trailing dots and spaces
		name += "_"
	}
	if reservedName.MatchString(name) {
		name = "_" + name
	}
	return name
}
