package staging

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/windows"

	"warren/session/files/winfs"
)

func TestOnlyAFoldersOwnRightsAreCompared(t *testing.T) {
	saved := parsePermissions("O:BAD:AI(A;OICI;FA;;;SY)(A;OICIID;FA;;;BA)(A;ID;FR;;;BU)")
	for descriptor, isSame := range map[string]bool{
		"O:BAD:(A;OICI;FA;;;SY)(A;OICIIOID;GA;;;CO)": true,
		"O:BAD:PAI(A;OICI;FA;;;SY)":                  false,
		"O:SYD:AI(A;OICI;FA;;;SY)":                   false,
		"O:BAD:AI(A;OICI;FA;;;SY)(A;CIIO;FR;;;WD)":   false,
	} {
		if got := parsePermissions(descriptor); (got == saved) != isSame {
			t.Errorf("%s gives %v, beside %v", descriptor, got, saved)
		}
	}
}

func TestSavedListsThatAreNotApplied(t *testing.T) {
	for descriptor, want := range map[string]string{
		"O:BAD:P(A;OICI;FA;;;S-1-5-21-7-8-9-1001)": "does not know the account S-1-5-21-7-8-9-1001",
		"O:SYD:AI(A;OICIID;FA;;;SY)":               "only inherited rights",
	} {
		if _, err := parsePermissions(descriptor).applyTo(t.TempDir()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s gives %v", descriptor, err)
		}
	}
}

func makeFolderWith(t *testing.T, path, accessList string) {
	t.Helper()
	descriptor, err := windows.SecurityDescriptorFromString(accessList)
	if err := errors.Join(err, os.MkdirAll(path, 0o700)); err != nil {
		t.Fatal(err)
	}
	folder, err := winfs.Open(path, windows.READ_CONTROL|windows.WRITE_DAC|windows.FILE_LIST_DIRECTORY)
	if err != nil {
		t.Fatal(err)
	}
	defer folder.Close()
	if err := windows.SetKernelObjectSecurity(windows.Handle(folder.Fd()), windows.DACL_SECURITY_INFORMATION, descriptor); err != nil {
		t.Fatal(err)
	}
}

func TestAnExistingFoldersAccessList(t *testing.T) {
	const (
		private  = "D:P(A;OICI;FA;;;SY)(A;OICI;FA;;;BA)"
		everyone = "(A;OICI;FA;;;WD)"
	)
	for _, overwrite := range []bool{false, true} {
		target := t.TempDir()
		makeFolderWith(t, target, private) // Wine does not store that a list is protected
		var report Report
		stage, err := New(t.Context(), target, "/", Journal(t.TempDir()), &report)
		if err != nil {
			t.Fatal(err)
		}
		tree := Tree{Dir: stage.Path("tree"), Root: "/"}
		existing := filepath.Join(target, "payroll")
		makeFolderWith(t, tree.StagedPath("/payroll"), private)
		makeFolderWith(t, existing, private+everyone)

		stage.Place(t.Context(), tree, overwrite)
		got, err := readPermissions(existing)
		isOpen := strings.Contains(got.descriptor, ";WD)")
		isListed := strings.Contains(strings.Join(report.Warnings(), "\n"), "/payroll")
		if err := errors.Join(err, stage.Close()); err != nil || isOpen == overwrite || isListed == overwrite {
			t.Errorf("with overwrite %v the folder has %s, %v, and the warnings are %q", overwrite, got.descriptor, err, report.Warnings())
		}
	}
}
