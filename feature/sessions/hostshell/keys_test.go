package hostshell

import (
	"os"
	"path/filepath"
	"testing"
)

func TestForgottenKeyDoesNotComeBackWithADamagedFile(t *testing.T) {
	keys := &Keys{Path: filepath.Join(t.TempDir(), "keys")}
	if _, err := keys.storeIfAbsent("nas.paris", hostKey{Type: "ssh-ed25519", Fingerprint: "SHA256:old"}); err != nil {
		t.Fatal(err)
	}
	if _, err := keys.Forget("nas.paris"); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(keys.Path, []byte("damaged"), 0o600); err != nil {
		t.Fatal(err)
	}
	if key, err := keys.keyOf("nas.paris"); err != nil || key != (hostKey{}) {
		t.Errorf("found %+v, %v", key, err)
	}
}
