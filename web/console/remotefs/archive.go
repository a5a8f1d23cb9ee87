package remotefs

import (
	"archive/zip"
	"context"
	"fmt"
	"io"
	"io/fs"
	"regexp"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

const (
	// skippedName is the file in an archive that lists what it leaves out.
	skippedName = "warren-skipped.txt"
	// entryOverhead is about what ZIP's headers add to an entry, in bytes.
	entryOverhead = 160
)

func (f *FS) downloadArchive(ctx context.Context, name string, roots []Path, use func(Download) error) error {
	all, err := f.tree(ctx, roots)
	if err != nil {
		return err
	}
	if len(all) == 1 && all[0].err != nil {
		return all[0].err
	}
	d := Download{Name: safeName(name) + ".zip", Archive: true, Send: func(ctx context.Context, w io.Writer) (int, error) {
		a := archive{from: f, zip: zip.NewWriter(w), buf: make([]byte, window), taken: map[string]bool{skippedName: true}}
		err := a.write(ctx, all)
		return len(a.skipped), err
	}}
	for _, m := range all {
		d.Size += entryOverhead
		if m.mode.IsRegular() {
			d.Size += m.size
		}
	}
	return use(d)
}

// archive writes a tree as ZIP. Nothing is compressed: it has crossed the network already.
type archive struct {
	from    *FS
	zip     *zip.Writer
	buf     []byte
	taken   map[string]bool // names in lower case, as some systems compare them
	skipped []string
}

func (a *archive) write(ctx context.Context, all []member) error {
	folders := map[int]string{}
	for i, m := range all {
		if err := ctx.Err(); err != nil {
			return err
		}
		name := folders[m.parent] + safeName(m.path.base())
		for a.taken[strings.ToLower(name)] {
			name = fmt.Sprintf("%s~%d", name, i)
		}
		a.taken[strings.ToLower(name)] = true
		var err error
		switch m.mode.Type() {
		case fs.ModeDir:
			folders[i] = name + "/"
			if _, err = a.begin(folders[i], m); err == nil && m.err != nil {
				err = a.skip(name, m.err)
			}
		case fs.ModeSymlink:
			err = a.addLink(name, m)
		case 0:
			err = a.addFile(ctx, name, m)
		default:
			a.note(name, "not a regular file")
		}
		if err != nil {
			return err
		}
	}
	if len(a.skipped) > 0 {
		if err := a.addText(skippedName, member{mode: 0o644, modified: time.Now()}, strings.Join(a.skipped, "")); err != nil {
			return err
		}
	}
	return a.zip.Close()
}

// begin starts an entry. Setuid bits, and the right of others to write, are dropped.
func (a *archive) begin(name string, m member) (io.Writer, error) {
	header := &zip.FileHeader{Name: name, Modified: m.modified}
	header.SetMode(m.mode & (fs.ModeType | 0o755))
	return a.zip.CreateHeader(header)
}

func (a *archive) addText(name string, m member, text string) error {
	w, err := a.begin(name, m)
	if err == nil {
		_, err = io.WriteString(w, text)
	}
	return err
}

func (a *archive) addFile(ctx context.Context, name string, m member) error {
	src, err := a.from.openSource(m.path, m.size, a.buf)
	if err != nil {
		return a.skip(name, err)
	}
	defer src.file.Close()
	w, err := a.begin(name, m)
	if err != nil {
		return err
	}
	return src.send(ctx, w)
}

// addLink keeps only links that point downwards. Whether ".." stays inside depends
// on other links, and on which names the unpacking system takes for the same.
func (a *archive) addLink(name string, m member) error {
	to, err := a.from.client.ReadLink(string(m.path))
	if err != nil {
		return a.skip(name, explain(m.path, err))
	}
	for part := range strings.SplitSeq(strings.TrimSuffix(to, "/"), "/") {
		if part != "." && part != safeName(part) {
			a.note(name, fmt.Sprintf("a link to %.200q", to))
			return nil
		}
	}
	return a.addText(name, m, to)
}

// skip notes a fault of one entry, and returns any other.
func (a *archive) skip(name string, err error) error {
	if !skippable(err) {
		return err
	}
	a.note(name, err.Error())
	return nil
}

func (a *archive) note(name, why string) {
	a.skipped = append(a.skipped, name+": "+why+"\n")
}

// reserved matches the names of Windows' devices.
var reserved = regexp.MustCompile(`(?i)^(con|conin\$|conout\$|prn|aux|nul|(com|lpt)[0-9¹²³]) *(\.|$)`)

// safeName makes name an ordinary entry of a folder on Linux, macOS and Windows.
func safeName(name string) string {
	name = strings.Map(func(r rune) rune {
		if r == utf8.RuneError || unicode.In(r, unicode.Cc, unicode.Bidi_Control) || strings.ContainsRune(`/\:*?"<>|`, r) {
			return '_'
		}
		return r
	}, name)
	if name == "" || strings.TrimRight(name, ". ") != name { // Windows drops these
		name += "_"
	}
	if reserved.MatchString(name) {
		name = "_" + name
	}
	return name
}
