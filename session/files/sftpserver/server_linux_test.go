package sftpserver_test

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/user"
	"slices"
	"strings"
	"testing"
)

func (p *peer) put(name, content string) {
	check(p.t, os.WriteFile(p.home+"/"+name, []byte(content), 0o644))
}

func (p *peer) holds(name, want string) {
	p.t.Helper()
	if got, err := os.ReadFile(p.home + "/" + name); err != nil || string(got) != want {
		p.t.Fatalf("%s has %d bytes, %.40q, %v; want %d, %.40q", name, len(got), got, err, len(want), want)
	}
}

func (p *peer) hasMode(name string, want fs.FileMode) {
	p.t.Helper()
	info, err := os.Stat(p.home + "/" + name)
	check(p.t, err)
	if info.Mode() != want {
		p.t.Errorf("%s has the mode %v, want %v", name, info.Mode(), want)
	}
}

func (p *peer) names(c call, want string) {
	p.t.Helper()
	a := p.expect(fxOK, c)
	if count, got := a.number(), a.text(); count != 1 || got != want {
		p.t.Errorf("%v gave %q, want %q", c, got, want)
	}
}

func TestRequestsTakeEffectInOrder(t *testing.T) {
	p, long := warren(t), strings.Repeat("a", 30_000)
	for range 200 {
		h := p.open("f", fxfWrite|fxfCreate|fxfTruncate)
		p.expect(fxOK, call{fxpWrite, h, int64(0), long}, call{fxpWrite, h, int64(0), "LAST"}, call{fxpSetstat, "f", hasSize, int64(6)}, call{fxpClose, h})
		p.holds("f", "LASTaa")
	}
}

func TestAppendingBesideTheDevice(t *testing.T) {
	p := warren(t)
	p.put("log", "1")
	local, err := os.OpenFile(p.home+"/log", os.O_WRONLY|os.O_APPEND, 0)
	check(t, err)
	defer local.Close()
	h := p.open("log", fxfWrite|fxfAppend)
	_, err = local.WriteString("2")
	check(t, err)
	p.expect(fxOK, call{fxpWrite, h, int64(1), "3"}, call{fxpWrite, h, int64(0), "4"}, call{fxpWrite, h, int64(99), "5"})
	p.holds("log", "12345")
}

func TestHandleMeansTheOpenFile(t *testing.T) {
	p := warren(t)
	check(t, os.Mkdir(p.home+"/d", 0o755))
	p.put("d/f", "rotated")
	file, folder := p.open("d/f", fxfWrite), p.expect(fxOK, call{fxpOpendir, "d"})
	check(t, os.Rename(p.home+"/d", p.home+"/old"), os.Mkdir(p.home+"/d", 0o755))
	p.put("d/f", "new")
	if a := p.expect(fxOK, call{fxpFsetstat, file, hasSize, int64(6)}, call{fxpFstat, file}); !strings.HasPrefix(describeAttributes(&a), "6 bytes") {
		t.Error("fstat describes another file")
	}
	if got := p.describe(nil, p.expect(fxOK, call{fxpReaddir, folder.text()})); !strings.Contains(got, "| 6 bytes") {
		t.Errorf("listed %s", got)
	}
	p.expect(fxOK, call{fxpClose, file}, call{fxpOpen, "d/f", fxfWrite, 0})
	p.expect(fxFailure, call{fxpWrite, file, int64(0), "stale"})
	p.holds("d/f", "new")
	p.holds("old/f", "rotate")
}

func TestPathsMeanWhatTheyMeanToTheKernel(t *testing.T) {
	p := warren(t)
	p.put("notes", "kept")
	check(t, os.MkdirAll(p.home+"/a/b", 0o755), os.Symlink("a/b", p.home+"/link"))
	p.expect(fxFailure, call{fxpOpen, "notes/", fxfWrite | fxfCreate | fxfTruncate, 0}, call{fxpOpen, "new/", fxfWrite | fxfCreate, 0})
	p.expect(fxMissing, call{fxpRemove, "notes/"}, call{fxpRemove, "none/../notes"}, call{fxpSetstat, "notes/.", hasSize, int64(0)},
		call{fxpRealpath, "notes/"}, call{fxpExtended, "expand-path@openssh.com", "~/notes/"})
	p.expect(fxOK, call{fxpWrite, p.open("link/../notes", fxfWrite|fxfCreate|fxfTruncate), int64(0), "other"})
	p.holds("notes", "kept")
	p.holds("a/notes", "other")
	p.names(call{fxpRealpath, "link/../new/"}, p.home+"/a/new")
}

func TestModesOfNewEntries(t *testing.T) {
	p := warren(t)
	p.expect(fxOK, call{fxpMkdir, "private", hasMode, 0o700}, call{fxpOpen, "program", fxfWrite | fxfCreate, hasMode, 0o6700})
	p.hasMode("private", fs.ModeDir|0o700)
	p.hasMode("program", 0o700)
	p.expect(fxOK, call{fxpExtended, "lsetstat@openssh.com", "program", hasMode, 0o6755}, call{fxpSetstat, "private", hasMode, 0o3770})
	p.hasMode("private", fs.ModeDir|fs.ModeSetgid|fs.ModeSticky|0o770)
	p.hasMode("program", 0o755)
}

func TestHomeDirectory(t *testing.T) {
	other, err := user.Lookup("daemon")
	check(t, err)
	p := warren(t)
	p.names(call{fxpExtended, "home-directory", "daemon"}, other.HomeDir)
	p.names(call{fxpExtended, "home-directory", ""}, p.home)
}

func TestCopyData(t *testing.T) {
	p := warren(t)
	p.put("f", "12345")
	check(t, os.Link(p.home+"/f", p.home+"/same"))
	from := p.open("f", fxfRead)
	p.expect(fxFailure, call{fxpExtended, "copy-data", from, int64(0), int64(2), p.open("same", fxfWrite), int64(1)})
	p.expect(fxEOF, call{fxpExtended, "copy-data", from, int64(1), int64(9), p.open("short", fxfWrite|fxfCreate), int64(0)})
	p.holds("f", "12345")
	p.holds("short", "2345")
}

func TestLargeFolder(t *testing.T) {
	p, want := warren(t), []string{".", ".."}
	for i := range 500 {
		want = append(want, fmt.Sprintf("%0255d", i))
		p.put(want[len(want)-1], "")
	}
	opened := p.expect(fxOK, call{fxpOpendir, "."})
	next := call{fxpReaddir, opened.text()}
	var got []string
	for a := p.pipeline(next)[0]; a.kind == fxpName; a = p.pipeline(next)[0] {
		if len(a.rest) > 255<<10 {
			t.Errorf("OpenSSH's clients refuse a reply of %d bytes", len(a.rest))
		}
		for range a.number() {
			got = append(got, a.text())
			_, _ = a.text(), describeAttributes(&a)
		}
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("listed %d names of %d", len(got), len(want))
	}
}

func TestClientThatReadsLate(t *testing.T) {
	p, block := warren(t), strings.Repeat("x", 255<<10)
	h := p.open("f", fxfRead|fxfWrite|fxfCreate)
	p.expect(fxOK, slices.Repeat([]call{{fxpWrite, h, int64(0), block}, {fxpRead, h, int64(0), len(block)}}, 64)...)
}

func TestMalformedRequestsChangeNothing(t *testing.T) {
	p := warren(t)
	p.put("f", "kept")
	p.expect(fxBadMessage, call{fxpOpen, "f", fxfWrite | fxfTruncate}, call{fxpSetstat, "f", hasSize}, call{fxpRemove, "f\x00x"},
		call{fxpWrite, p.open("f", fxfWrite), int64(0), 9}, call{fxpRename, "f"})
	p.expect(fxUnsupported, call{99, "f"})
	_, err := p.conn.Write([]byte{0, 4, 0, 1})
	check(t, err)
	if _, err := p.in.ReadByte(); err != io.EOF {
		t.Errorf("a packet past the limit gave %v", err)
	}
	p.holds("f", "kept")
}
