package platform

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/windows"

	"warren/internal/disk"
	"warren/node/fault"
)

func descriptor(t *testing.T, text string) *windows.SECURITY_DESCRIPTOR {
	t.Helper()
	sd, err := windows.SecurityDescriptorFromString(text)
	if err != nil {
		t.Fatal(err)
	}
	return sd
}

// openToAll lets everybody read a file or a folder.
func openToAll(t *testing.T, path string) {
	t.Helper()
	h, err := openNoFollow(path, windows.WRITE_DAC)
	if err != nil {
		t.Fatal(err)
	}
	defer closeHandle(h)
	own, _ := ownSID()
	sd := descriptor(t, "D:(A;;FA;;;"+own.String()+")(A;;FA;;;BA)(A;;FR;;;WD)")
	if err := windows.SetKernelObjectSecurity(h, windows.DACL_SECURITY_INFORMATION, sd); err != nil {
		t.Fatal(err)
	}
}

func TestWhoAnAccessListLetsIn(t *testing.T) {
	t.Parallel()
	const stranger = "S-1-5-21-1-2-3-1001"
	for name, tt := range map[string]struct {
		text    string
		trusted bool
		others  int
	}{
		"the service's":             {"O:BAD:P(A;OICI;FA;;;BA)(A;OICI;FA;;;SY)", true, 0},
		"as ProgramData hands down": {"O:BAD:(A;OICIID;FA;;;SY)(A;OICIIOID;GA;;;CO)(A;OICIID;0x1200a9;;;BU)(A;CIID;0x116;;;BU)", true, 1},
		"made by a user first":      {"O:" + stranger + "D:P(A;OICI;FA;;;BA)(A;OICI;FA;;;SY)", false, 0},
		"after Explorer's Continue": {"O:BAD:P(A;OICI;FA;;;BA)(A;OICI;FA;;;" + stranger + ")", true, 1},
		"only for files to come":    {"O:SYD:P(A;;FA;;;SY)(A;OIIO;FR;;;WD)", true, 1},
		"denied, or passing only":   {"O:SYD:P(D;;FA;;;BG)(A;;FA;;;SY)(A;;0x100020;;;WD)", true, 0},
		"no list":                   {"O:SY", true, 1},
	} {
		a, err := accessOf(descriptor(t, tt.text))
		if err != nil || isTrusted(a.owner) != tt.trusted || len(a.others) != tt.others {
			t.Errorf("%s: owner %v, others %v, %v", name, a.owner, a.others, err)
		}
	}
}

func TestTheServicesListHasNobodyElse(t *testing.T) {
	t.Parallel()
	sd, err := privateDescriptor(false, true)
	if want := "O:BAD:P(A;OICI;FA;;;BA)(A;OICI;FA;;;SY)"; err != nil || sd.String() != want {
		t.Errorf("got %v, %v; want %s", sd, err, want)
	}
}

// TestASecretNamesItsAccount: without elevation, Administrators is no group that counts.
// Only a real Windows can fail it, since Wine names its one user in every list.
func TestASecretNamesItsAccount(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if isElevated() { // a folder that such a terminal has made belongs to Administrators
		if err := makePrivate(dir, false, true); err != nil {
			t.Fatal(err)
		}
	}
	path := filepath.Join(dir, "phone.conf")
	f, err := CreateSecret(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	sd, err := windows.GetSecurityInfo(windows.Handle(f.Fd()), windows.SE_FILE_OBJECT, windows.OWNER_SECURITY_INFORMATION|windows.DACL_SECURITY_INFORMATION)
	if err != nil {
		t.Fatal(err)
	}
	own, _ := ownSID()
	if a, err := accessOf(sd); err != nil || len(a.others) > 0 || !strings.Contains(sd.String(), ";;;"+own.String()+")") {
		t.Errorf("%v (%v), want %v in it and no stranger; elevated: %v", sd, err, own, isElevated())
	}
	if _, err := CreateSecret(path); !errors.Is(err, fs.ErrExist) {
		t.Errorf("over a file that is there: %v", err)
	}
}

func TestTheEnvironmentDoesNotMoveTheSystemsFolder(t *testing.T) {
	before := SystemDir()
	t.Setenv("ProgramData", t.TempDir())
	if SystemDir() != before || !Dir(strings.ToUpper(string(before))).System() {
		t.Errorf("it is %s, and was %s", SystemDir(), before)
	}
}

func TestANodeLivesInALongPathWithSpacesAndUmlauts(t *testing.T) {
	t.Parallel()
	d := Dir(filepath.Join(t.TempDir(), "Jürgen Groß", strings.Repeat("tief ", 30)+"1", strings.Repeat("tief ", 30)+"2"))
	for range 2 {
		if err := errors.Join(d.Create(), WriteFile(d.NodeKey(), []byte("key"), KeyMode)); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(Exposed(string(d)), Exposed(d.NodeKey()), Exposed(d.NodeKey()+PreviousSuffix), d.Full()); err != nil {
		t.Error(err)
	}
	if err := errors.Join(WriteSecret(d.Path("phone.conf"), []byte("key")), Exposed(d.Path("phone.conf"))); err != nil {
		t.Error(err)
	}
	if free, _, err := Space(d); free == 0 {
		t.Errorf("no space: %v", err)
	}
	l, err := Listen(t.Context(), d)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if !Dir(strings.ToUpper(string(d))).Answers() {
		t.Error("it does not answer under another spelling")
	}
}

func TestAnOpenFolderIsClosedIfItIsANodes(t *testing.T) {
	t.Parallel()
	d := Dir(filepath.Join(t.TempDir(), "state"))
	if err := errors.Join(d.Create(), WriteFile(d.NodeKey(), []byte("key"), KeyMode)); err != nil {
		t.Fatal(err)
	}
	put(t, d.lockPath(), "", KeyMode)
	openToAll(t, string(d))
	openToAll(t, d.NodeKey())
	if err := d.Check(); err != nil {
		t.Errorf("the node would not start: %v", err)
	}
	if open := d.Tighten(d.NodeKey(), d.View()); !slices.Equal(open, []string{"node.key"}) {
		t.Errorf("named %v", open)
	}
	if err := errors.Join(Exposed(string(d)), Exposed(d.NodeKey())); err != nil {
		t.Error(err)
	}
}

func TestAnOpenFolderWithOtherFilesIsLeftAlone(t *testing.T) {
	t.Parallel()
	d := Dir(t.TempDir())
	put(t, d.Path("letter.txt"), "dear", 0o644)
	openToAll(t, string(d))
	if err := d.Create(); fault.KindOf(err) != fault.Denied || Exposed(string(d)) == nil {
		t.Errorf("got %v; want a refusal that changes nothing", err)
	}
	if err := os.Rename(d.Path("letter.txt"), d.Config()); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(d.Create(), Exposed(string(d)), Exposed(d.Config())); err != nil {
		t.Errorf("with warren.yaml alone: %v", err)
	}
}

func TestAWriteWaitsForAScanner(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "view")
	put(t, path, "old", KeyMode)
	scanner, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	refused := 0
	err = disk.RetryWhileInUse(func() error {
		err := os.Remove(path)
		if err != nil {
			if refused++; refused == 3 {
				_ = scanner.Close()
			}
		}
		return err
	})
	if err != nil || refused < 3 {
		t.Errorf("got %v after %d refusals", err, refused)
	}
}

func TestAFileThatAScannerNeverReleasesKeepsItsContents(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "view")
	if err := WriteFile(path, []byte("old"), KeyMode); err != nil {
		t.Fatal(err)
	}
	scanner, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer scanner.Close()
	if err := WriteFile(path, []byte("new"), KeyMode); err == nil || !strings.Contains(err.Error(), path) {
		t.Errorf("got %v; want a failure that names the file", err)
	}
	left, _ := filepath.Glob(filepath.Join(filepath.Dir(path), tempPattern))
	if got, _, err := ReadFile(path); err != nil || string(got) != "old" || len(left) > 0 {
		t.Errorf("it has %q, %v; beside it %v", got, err, left)
	}
}

func TestAFullDiskIsToldAsOne(t *testing.T) {
	t.Parallel()
	err := explainOSError(&fs.PathError{Op: "write", Path: "view", Err: windows.ERROR_DISK_FULL}, "write state file", "view")
	if !disk.Unwritable(err) || fault.Of(err).Hint != "free some space" {
		t.Errorf("got %s", fault.Format(err))
	}
}
