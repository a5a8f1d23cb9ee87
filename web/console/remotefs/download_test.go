//go:build linux

package remotefs

import (
	"archive/zip"
	"bytes"
	"crypto/rand"
	"io"
	"io/fs"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"warren/node/fault"
)

func fetch(t *testing.T, f *FS, paths ...Path) (got Download, content []byte, err error) {
	var out bytes.Buffer
	err = f.Download(t.Context(), paths, func(d Download) error {
		got = d
		_, err := d.Send(t.Context(), &out)
		return err
	})
	return got, out.Bytes(), err
}

func unzip(t *testing.T, content []byte) map[string]string {
	t.Helper()
	r, err := zip.NewReader(bytes.NewReader(content), int64(len(content)))
	must(t, err)
	out := map[string]string{}
	for _, entry := range r.File {
		file, err := entry.Open()
		must(t, err)
		text, err := io.ReadAll(file)
		must(t, err)
		if _, twice := out[entry.Name]; twice || entry.Mode()&fs.ModeSetuid != 0 {
			t.Errorf("%q comes twice, or with mode %v", entry.Name, entry.Mode())
		}
		out[entry.Name] = string(text)
	}
	return out
}

func TestDownloadOfAnySize(t *testing.T) {
	f, home := device(t, nil)
	for _, size := range []int{0, 1, packetSize, packetSize + 1, windowSize, 2*windowSize + 7} {
		want := make([]byte, size)
		rand.Read(want)
		d, got, err := fetch(t, f, put(t, home+"/a", string(want)))
		if err != nil || d.Size != int64(size) || !bytes.Equal(got, want) {
			t.Errorf("%d bytes: announced %d, got %d, %v", size, d.Size, len(got), err)
		}
	}
	if d, got, err := fetch(t, f, "/proc/version"); err != nil || d.Size == 0 || d.Size != int64(len(got)) {
		t.Errorf("a file that claims to be empty: announced %d, got %q, %v", d.Size, got, err)
	}
}

func TestCutDownloadIsIncomplete(t *testing.T) {
	for code, answer := range map[fault.Code][]byte{fault.ConnectionLost: {}, fault.FileChanged: status(1, "EOF")} {
		for _, what := range []Path{"/dir", "/dir/a"} {
			reads := 0
			f, home := device(t, func(kind byte, _ []byte) []byte {
				if kind == packetRead {
					if reads++; reads > windowSize/packetSize {
						return answer
					}
				}
				return nil
			})
			put(t, home+"/dir/a", strings.Repeat("a", windowSize+1))
			d, got, err := fetch(t, f, home+what)
			wantCode(t, err, code)
			if _, err := zip.NewReader(bytes.NewReader(got), int64(len(got))); err == nil || int64(len(got)) >= d.Size {
				t.Errorf("%s, %s: looks complete", what, code)
			}
		}
	}
}

func TestArchive(t *testing.T) {
	f, home := device(t, func(kind byte, request []byte) []byte {
		if kind == packetOpen && bytes.Contains(request, []byte("secret")) {
			return status(3, "")
		}
		return nil
	})
	for _, name := range []string{"sub/a", `..\..\x`, "C:", "nul.txt", ".. ", "caf\xe9", "secret"} {
		must(t, syscall.Chmod(string(put(t, home.child("d/"+name), "x")), 0o4755))
	}
	for name, to := range map[string]string{"down": "sub/a", "up": "sub/../..", "root": "/etc", "windows": `..\x`} {
		must(t, os.Symlink(to, string(home.child("d/"+name))))
	}
	must(t, syscall.Mkfifo(string(home+"/d/fifo"), 0o600))
	_, content, err := fetch(t, f, put(t, home+"/D", "file"), home+"/d")
	must(t, err)
	got := unzip(t, content)
	for _, name := range []string{"up", "root", "windows", "fifo", "secret"} {
		if !strings.Contains(got[skippedName], "/"+name+": ") {
			t.Errorf("%s is not listed in %q", name, got[skippedName])
		}
	}
	for _, note := range []string{`d~1: renamed from "d"`, `d~1/C_: renamed from "C:"`} {
		if !strings.Contains(got[skippedName], note) {
			t.Errorf("%s is not noted in %q", note, got[skippedName])
		}
	}
	delete(got, skippedName)
	if diff := cmp.Diff(map[string]string{
		"D": "file", "d~1/": "", "d~1/sub/": "", "d~1/sub/a": "x", "d~1/down": "sub/a",
		"d~1/.._.._x": "x", "d~1/C_": "x", "d~1/_nul.txt": "x", "d~1/.. _": "x", "d~1/caf_": "x",
	}, got); diff != "" {
		t.Error(diff)
	}
}

func TestNamesThatDifferInCaseKeepTheirExtension(t *testing.T) {
	f, home := device(t, nil)
	paths := []Path{put(t, home+"/Makefile.txt", "1"), put(t, home+"/makefile.txt", "2"), put(t, home+"/.env", "3"), put(t, home+"/.ENV", "4")}
	var content bytes.Buffer
	must(t, f.Download(t.Context(), paths, func(d Download) error {
		deviations, err := d.Send(t.Context(), &content)
		if deviations != (Deviations{Renamed: 2}) {
			t.Errorf("%+v", deviations)
		}
		return err
	}))

	got := unzip(t, content.Bytes())
	if got["Makefile.txt"] != "1" || got["makefile~1.txt"] != "2" || got[".ENV~3"] != "4" || !strings.Contains(got[skippedName], `makefile~1.txt: renamed from "makefile.txt"`) {
		t.Errorf("%q", got)
	}
}

func TestNamesThatNoFolderHas(t *testing.T) {
	answer := names(syscall.S_IFDIR, "../../x", "/x", "a/..", "../", "/", "", "a\x00b")
	f, home := device(t, func(kind byte, _ []byte) (once []byte) {
		if kind == packetReaddir {
			once, answer = answer, status(1, "EOF")
		}
		return once
	})
	must(t, os.MkdirAll(string(home+"/d/x"), 0o755))
	_, content, err := fetch(t, f, home+"/d")
	must(t, err)
	if diff := cmp.Diff(map[string]string{"d/": "", "d/x/": ""}, unzip(t, content)); diff != "" {
		t.Error(diff)
	}
}
