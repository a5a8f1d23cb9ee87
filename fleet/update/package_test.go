package update

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/internal/debver"
	"warren/fleet/update/updatetest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func inspect(t *testing.T, data []byte) (Package, error) {
	t.Helper()
	name := filepath.Join(t.TempDir(), "any name")
	must(t, os.WriteFile(name, data, 0o600))
	return Inspect(name)
}

func samples() map[string][]byte {
	return map[string][]byte{
		"arm64.deb": updatetest.Deb("1.2.0~rc1", "arm64", "odd"),
		"arm64.rpm": updatetest.RPM("1.2.0~rc1", "aarch64", "odd"),
		"amd64.tar": updatetest.Tarball("1.2.0~rc1", updatetest.ELF),
		"amd64.zip": updatetest.Zip("1.2.0~rc1", updatetest.PE),
	}
}

func TestPackagesSayWhatTheyAre(t *testing.T) {
	var all []Package
	for kind, data := range samples() {
		p, err := inspect(t, data)
		if err != nil || p.Arch+"."+p.Format != kind || p.Version != "1.2.0~rc1" || p.Size != int64(len(data)) {
			t.Errorf("%s: %+v, %v", kind, p, err)
		}
		if _, err := inspect(t, data[:len(data)-6]); err == nil || !strings.Contains(err.Error(), "cut short") {
			t.Errorf("%s without its end: %v", kind, err)
		}
		all = append(all, p)
	}
	a, err := Request(all, false)
	must(t, err)
	r, err := parseRequest(a)
	must(t, err)
	for _, want := range all {
		if got, _ := r.findPackage(want.Arch, want.Format, want.Small); got != want {
			t.Errorf("signed and read again: %s", cmp.Diff(want, got))
		}
	}
}

func TestOtherFilesAreRefused(t *testing.T) {
	for name, data := range map[string][]byte{
		"empty":         nil,
		"text":          []byte("abc  warren.deb\n"),
		"script":        updatetest.Tarball("1.0", "#!/bin/sh"),
		"zip of text":   updatetest.Zip("1.0", "MZ"),
		"zip for Linux": updatetest.Zip("1.0", updatetest.ELF),
		"damaged zip":   bytes.Replace(updatetest.Zip("1.0", updatetest.PE), []byte("PK\x07\x08"), []byte("PK\x07\x09"), 1),
		"other zip":     bytes.Replace(updatetest.Zip("1.0", updatetest.PE), []byte("warren 1.0"), []byte("rabbit 1.0"), 1),
		"no version":    updatetest.Deb("$(id)", "amd64", "x"),
		"other package": bytes.Replace(updatetest.RPM("1.0", "x86_64", "x"), []byte("warren\x00"), []byte("rabbit\x00"), 1),
	} {
		if p, err := inspect(t, data); err == nil {
			t.Errorf("%s is %+v", name, p)
		}
	}
	if _, err := Inspect(t.TempDir()); err == nil {
		t.Error("a folder is a package")
	}
}

func TestBadRequests(t *testing.T) {
	sum := strings.Repeat("a", 64)
	for _, options := range []map[string]string{
		nil,
		{"downgrade": "true"},
		{"amd64.deb": sum},
		{"amd64.deb": sum + ":0"},
		{"amd64.deb": sum + ":999999999999"},
		{"amd64.msi": sum + ":1"},
		{"amd64.deb": "../" + sum[3:] + ":1"},
		{"amd64.deb": sum + ":1", "downgrade": "maybe"},
	} {
		if _, err := parseRequest(&jobv1.Action{Args: []string{"1.0"}, Options: options}); err == nil {
			t.Errorf("%v is taken", options)
		}
	}
	one := Package{Version: "1.0", Arch: "amd64", Format: formatDeb, Sum: sum, Size: 1}
	for _, other := range []Package{{Version: "1.1", Arch: "arm64", Format: formatDeb}, {Version: "1.0", Arch: "amd64", Format: formatDeb}} {
		if _, err := Request([]Package{one, other}, false); err == nil {
			t.Errorf("%+v goes with %+v", other, one)
		}
	}
}

// A member that knows no zip fails a job with any other kind of option, and takes a
// package whose architecture is its own.
func TestOlderMembersPassOverTheZip(t *testing.T) {
	a, err := Request([]Package{{Version: "1.0", Arch: "amd64", Format: formatZip, Sum: strings.Repeat("a", 64), Size: 1}}, false)
	must(t, err)
	for key := range a.GetOptions() {
		if !regexp.MustCompile(`^[a-z0-9]{1,16}\.(deb|rpm|tar)$`).MatchString(key) || strings.HasPrefix(key, "amd64.") {
			t.Errorf("the option is %q", key)
		}
	}
	r, err := parseRequest(a)
	must(t, err)
	if p, found := r.findPackage("amd64", "", false); found {
		t.Errorf("Linux takes %+v", p)
	}
}

func TestVersions(t *testing.T) {
	rising := []string{"0.0.0+20300131.090000.gfff", "0.0.0+20300131.120000.gabc", "1.2~beta1", "1.2~rc1", "1.2~rc1+3.gabc", "1.2", "1.2+9.gf", "1.2+10.ga", "1.2.1", "1.10"}
	for i, a := range rising {
		for j, b := range rising {
			if got := debver.Compare(a, b); (got < 0) != (i < j) || (got > 0) != (i > j) {
				t.Errorf("%s against %s is %d", a, b, got)
			}
		}
	}
	pairs := map[string]string{
		"v1.2.3": "1.2.3", "v1.2.3-rc1": "1.2.3~rc1", "v1.2.3-5-gabc": "1.2.3+5.gabc", "v1.2.3-dirty": "1.2.3+dirty", "v1.2.3-5-gabc-dirty": "1.2.3+5.gabc.dirty",
		"abc1234": "0.0.0+20300131.120000.gabc1234", "abc1234-dirty": "0.0.0+20300131.120000.gabc1234.dirty",
	}
	for described, own := range pairs {
		for _, version := range pairs {
			if SameVersion(described, version) != (version == own) {
				t.Errorf("that %s is %s: %t", described, version, version != own)
			}
		}
	}
}

func FuzzUnpack(f *testing.F) {
	for _, data := range samples() {
		f.Add(data)
	}
	f.Fuzz(func(_ *testing.T, data []byte) {
		_, _ = walkPackage(bytes.NewReader(data), func(string, int64, io.Reader) error { return nil })
	})
}
