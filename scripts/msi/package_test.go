package msi_test

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"debug/pe"
	"encoding/pem"
	"math/big"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"warren/internal/testing/waittest"
	"warren/scripts/msi"
	"warren/scripts/msi/msitest"
)

func TestVersionsRise(t *testing.T) {
	t.Parallel()
	when := time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
	var before msi.Version
	for _, c := range [][2]string{
		{"1bd4bee-dirty", "0.0.1416"},
		{"1234567", "0.0.1417"},
		{"v0.1", "0.1.100"},
		{"v1.2.3-alpha", "1.2.3000"},
		{"v1.2.3-beta.2", "1.2.3032"},
		{"v1.2.3-rc1", "1.2.3061"},
		{"v1.2.3-rc.99-2-gabc1234", "1.2.3089"},
		{"v1.2.3-dirty", "1.2.3100"},
		{"v1.2.3-5-gabc1234", "1.2.3105"},
		{"v1.2.3-5000-gabc1234", "1.2.3999"},
		{"v1.2.4-alpha1", "1.2.4001"},
		{"v255.255.64-899-gabc1234", "255.255.64999"},
	} {
		got, err := msi.VersionOf(c[0], when)
		if err != nil || got.String() != c[1] || slices.Compare(got[:], before[:]) <= 0 {
			t.Errorf("%s is %s, %v; want %s, above %s", c[0], got, err, c[1], before)
		}
		before, when = got, when.Add(time.Hour)
	}
	for _, bad := range []string{"", "dev", "v1", "v256.0.0", "v1.256", "v1.2.65", "v1.2.99999999999999999999", "1.2.3.4", `1.2.3"`} {
		if got, err := msi.VersionOf(bad, when); err == nil {
			t.Errorf("%q is %s", bad, got)
		}
	}
}

func build(t *testing.T, p msi.Package) (installer, program string) {
	t.Helper()
	dir := t.TempDir()
	installer, program = filepath.Join(dir, "warren.msi"), filepath.Join(dir, "warren.exe")
	content, err := p.Build(t.Context(), installer)
	if err != nil {
		t.Fatal(err)
	}
	write(t, program, content)
	return installer, program
}

func output(t *testing.T, tool string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), tool, args...)
	cmd.Env = append(os.Environ(), "TZ=UTC", "LC_ALL=C")
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return string(out)
}

func read(t *testing.T, path string) []byte {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return content
}

func write(t *testing.T, path string, content []byte) {
	t.Helper()
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestTheSameBytesTwice(t *testing.T) {
	waittest.Long(t)
	p := msitest.Fake(t)
	first, _ := build(t, p)
	time.Sleep(2 * time.Second) // a cabinet's times are in steps of two seconds
	t.Setenv("TZ", "JST-9")
	second, _ := build(t, p)
	if !bytes.Equal(read(t, first), read(t, second)) {
		t.Error("two builds differ")
	}

	// Windows takes installers with the same codes for the same.
	p.Notices = []byte("others")
	third, _ := build(t, p)
	codes := func(path string) []string {
		text := output(t, "msiinfo", "suminfo", path) + output(t, "msiinfo", "export", path, "Property")
		return regexp.MustCompile(`(UUID\): |ProductCode\t)\{[-0-9A-F]{36}\}`).FindAllString(text, -1)
	}
	if a, b := codes(first), codes(third); len(a) != 2 || len(b) != 2 || a[0] == b[0] || a[1] == b[1] {
		t.Errorf("codes %q, and of other content %q", a, b)
	}
}

// TestTables holds what matters on Windows and makes no difference under Wine.
func TestTables(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	installer, _ := build(t, msitest.Fake(t))
	for table, rows := range map[string][]string{
		"Property": {"MsiHiddenProperties\tINVITE;PROXY;Join;JoinLater", "SecureCustomProperties\tOLDERFOUND;NEWERFOUND;INVITE;NAME;PROXY", "ALLUSERS\t1", "REBOOT\tReallySuppress"},
		"File":     {"\t1.2.3100.0\t1033\t"},
		"Upgrade":  {"\t0.0.0\t1.2.3100\t\t768\t\tOLDERFOUND", "\t1.2.3100\t\t\t2\t\tNEWERFOUND"},
		// Deferred and hidden; only the first is run as SYSTEM.
		"CustomAction":           {"\nJoin\t11265\t", "\nJoinLater\t9217\t"},
		"InstallExecuteSequence": {"\nJoin\tINVITE AND NOT Installed\t", "InstallInitialize\t\t1500", "RemoveExistingProducts\t\t1501", "DeleteServices\tNOT UPGRADINGPRODUCTCODE\t", "RefuseOlder\tOLDERFOUND AND NOT Installed\t1010"},
		"InstallUISequence":      {"FindRelatedProducts\t\t25", "LaunchConditions\t\t100"},
	} {
		got := output(t, "msiinfo", "export", installer, table)
		for _, row := range rows {
			if !strings.Contains(got, row) {
				t.Errorf("no %q in %s", row, got)
			}
		}
	}
	if got := output(t, "msiinfo", "suminfo", installer); !strings.Contains(got, "Template: x64;1033") || !strings.Contains(got, "Nov 27 17:20:00 2026") {
		t.Errorf("summary:\n%s", got)
	}
}

// The variables of a user who repairs must not reach a warren.exe that runs as SYSTEM.
func TestLibraryMakesItsOwnEnvironment(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	installer, _ := build(t, msitest.Fake(t))
	if !strings.Contains(output(t, "msiinfo", "extract", installer, "Binary.run.dll"), "CreateEnvironmentBlock") {
		t.Error("run.dll does not import CreateEnvironmentBlock")
	}
}

func TestSectionsStartAtPages(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	p := msitest.Fake(t)
	_, program := build(t, p)
	before, err := pe.NewFile(bytes.NewReader(p.Program))
	if err != nil {
		t.Fatal(err)
	}
	after, err := pe.NewFile(bytes.NewReader(read(t, program)))
	if err != nil {
		t.Fatal(err)
	}
	const page = 4096
	if h, _ := after.OptionalHeader.(*pe.OptionalHeader64); h.FileAlignment != page || h.SizeOfHeaders != page {
		t.Errorf("the file's alignment is %d, and its headers take %d bytes", h.FileAlignment, h.SizeOfHeaders)
	}
	for i, s := range after.Sections {
		if s.Offset%page != 0 || s.Size%page != 0 {
			t.Errorf("%s has %d bytes at %d", s.Name, s.Size, s.Offset)
		}
		if i >= len(before.Sections) {
			continue
		}
		was := before.Sections[i]
		want, _ := was.Data()
		got, _ := s.Data()
		if s.VirtualAddress != was.VirtualAddress || s.VirtualSize != was.VirtualSize || !bytes.Equal(bytes.TrimRight(got, "\x00"), bytes.TrimRight(want, "\x00")) {
			t.Errorf("%s is loaded differently", s.Name)
		}
	}
}

func TestProgramHasVersionAndManifest(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	p := msitest.Fake(t)
	_, program := build(t, p)
	got := output(t, "x86_64-w64-mingw32-windres", "-i", program, "-O", "rc")
	for _, want := range []string{"FILEVERSION 1, 2, 3100, 0", `VALUE "ProductVersion", "v1.2.3"`, `VALUE "Translation", 0x409, 1200`, "RT_MANIFEST", "asInvoker"} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in\n%s", want, got)
		}
	}
	for word, content := range map[string][]byte{"already": read(t, program), "read the program": []byte("#!/bin/sh")} {
		p.Program = content
		if _, err := p.Build(t.Context(), filepath.Join(t.TempDir(), "x")); err == nil || !strings.Contains(err.Error(), word) {
			t.Errorf("%v, want %q", err, word)
		}
	}
}

// certificate makes one for code signing, and returns its file and that of its key.
func certificate(t *testing.T) (cert, key string) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	c := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "warren test"}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageCodeSigning}, IsCA: true, BasicConstraintsValid: true,
	}
	public, err := x509.CreateCertificate(rand.Reader, c, c, private.Public(), private)
	if err != nil {
		t.Fatal(err)
	}
	secret, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	cert, key = filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	write(t, cert, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: public}))
	write(t, key, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret}))
	return cert, key
}

func TestSignaturesCatchAChangedByte(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	p := msitest.Fake(t)
	cert, key := certificate(t)
	p.Sign = []string{"-certs", cert, "-key", key}
	installer, program := build(t, p)

	dir := t.TempDir()
	output(t, "msiextract", "-C", dir, installer)
	if !bytes.Equal(read(t, filepath.Join(dir, "warren", "warren.exe")), read(t, program)) {
		t.Error("the installer does not hold the signed program")
	}
	library := filepath.Join(dir, "run.dll")
	write(t, library, []byte(output(t, "msiinfo", "extract", installer, "Binary.run.dll")))

	for path, word := range map[string]string{installer: "--no-wait", program: "asInvoker", library: "CreateProcessW"} {
		output(t, "osslsigncode", "verify", "-CAfile", cert, "-in", path)
		content := read(t, path)
		content[bytes.Index(content, []byte(word))] ^= 1
		write(t, path, content)
		if out, err := exec.CommandContext(t.Context(), "osslsigncode", "verify", "-CAfile", cert, "-in", path).CombinedOutput(); err == nil {
			t.Errorf("%s passes with a changed byte:\n%s", filepath.Base(path), out)
		}
	}

	p.Sign = []string{"-certs", cert, "-key", filepath.Join(dir, "missing")}
	path := filepath.Join(dir, "unsigned.msi")
	if _, err := p.Build(t.Context(), path); err == nil || !strings.Contains(err.Error(), "try: SIGN=") {
		t.Errorf("without a key: %v", err)
	}
	if _, err := os.Stat(path); err == nil {
		t.Error("an installer was written without its signature")
	}
}
