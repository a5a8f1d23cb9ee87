package platform

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/registry"

	"warren/node/fault"
)

// The planted folder has the right owner and list, as one of SYSTEM's that a user has moved.
func TestAPlantedSystemFolderIsSetAside(t *testing.T) {
	if windows.NewLazySystemDLL("ntdll.dll").NewProc("wine_get_version").Find() != nil {
		t.Skip("it would replace this machine's own state folder")
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	d := SystemDir()
	plant := func() {
		t.Helper()
		other := Dir(filepath.Join(filepath.Dir(string(d)), "other"))
		must(os.RemoveAll(string(d)))
		must(other.Create())
		must(os.WriteFile(other.Path("node.key"), nil, 0o600))
		must(os.WriteFile(other.Path(originFile), []byte("a guess"), 0o600))
		must(os.Rename(string(other), string(d)))
	}
	holdsKey := func() bool { _, err := os.Stat(d.Path("node.key")); return err == nil }
	for _, when := range []string{"before the first installation", "after an earlier one"} {
		plant()
		if err := d.Check(); err == nil || fault.Of(err).Reason != "foreign" {
			t.Errorf("%s: %v; want it refused", when, err)
		}
		must(d.Create())
		if holdsKey() {
			t.Errorf("%s: the planted key is in the state folder", when)
		}
		must(os.WriteFile(d.Path("node.key"), nil, 0o600))
		must(d.Create())
		if !holdsKey() {
			t.Errorf("%s: warren's own folder was set aside", when)
		}
	}

	plant()
	key, err := registry.OpenKey(registry.LOCAL_MACHINE, originKey, registry.SET_VALUE)
	must(err)
	defer key.Close()
	must(key.SetStringValue(originValue, anyOrigin))
	must(d.Create())
	if !holdsKey() {
		t.Error("a folder that an administrator vouches for was set aside")
	}
}
