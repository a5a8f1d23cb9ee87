package main

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"

	"warren/node/fault"
)

func TestASecretsFileIsReadAsPeopleSaveIt(t *testing.T) {
	for file, want := range map[string]string{
		"pass word":                 "pass word",
		"pass word\n\n\n":           "pass word",
		"\ufeffpass word\r\n  \r\n": "pass word",
		"\n\t\npass word\r":         "pass word",
		"\xff\xfep\x00w\x00\r\x00\n\x00\r\x00\n\x00": "pw",
		" spaces \n\n": " spaces ",
		"two\n\nlines": "two\n\nlines",
		" \r\n\n":      "",
	} {
		var warnings bytes.Buffer
		a := &app{streams: streams{err: &warnings}}
		path := filepath.Join(t.TempDir(), "secret.txt")
		if err := os.WriteFile(path, []byte(file), 0o600); err != nil {
			t.Fatal(err)
		}

		if got, err := a.passwordToSeal(path); got != want || (err != nil) != (want == "") {
			t.Errorf("the password in %q is %q, %v", file, got, err)
		}
		if got, err := a.readSecret(path); string(got) != want || (err != nil) != (want == "") {
			t.Errorf("the secret in %q is %q, %v", file, got, err)
		}
		if warned := strings.Contains(warnings.String(), "begins or ends with a space"); warned != (want == " spaces ") {
			t.Errorf("%q gives the warning %q", file, &warnings)
		}
	}
}

func TestAPipedPassphraseKeepsItsBlankLines(t *testing.T) {
	path := filepath.Join(t.TempDir(), "input")
	if err := os.WriteFile(path, []byte("correct horse\r\n\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	in, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()

	a := &app{streams: streams{in: in}}
	if got, err := a.keyPassphrase("-", "--secret-file", "", false); got != "correct horse\n" {
		t.Errorf("the passphrase is %q, %v", got, err)
	}
}

func TestANewPassphraseIsTextAndAnOldOneStillOpens(t *testing.T) {
	file := filepath.Join(t.TempDir(), "passphrase.txt")
	backup := filepath.Join(t.TempDir(), "mesh.age")
	for content, want := range map[string]struct{ fresh, old string }{
		"\xff\xfep\x00w\x00\r\x00\n\x00": {"pw", "\xff\xfep\x00w\x00\r\x00"},
		"p\x00w\x00":                     {"", "p\x00w\x00"},
		"K\xf6ln\r\n":                    {"", "K\xf6ln"},
	} {
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := new(app).passphrase(file, true)
		if got != want.fresh || got == "" && !strings.Contains(err.Error(), "save the file as UTF-8") {
			t.Errorf("the new passphrase in %q is %q, %v", content, got, err)
		}

		// The backup is a fake, so it is refused, but only after it was decrypted.
		writeEncrypted(t, backup, want.old)
		if _, err := new(app).openBackup(backup, file, "", ""); fault.KindOf(err) != fault.Invalid || !strings.Contains(err.Error(), "backup") {
			t.Errorf("the passphrase in %q gives %v", content, err)
		}
	}
}

func writeEncrypted(t *testing.T, path, passphrase string) {
	t.Helper()
	recipient, err := age.NewScryptRecipient(passphrase)
	if err != nil {
		t.Fatal(err)
	}
	recipient.SetWorkFactor(1)
	var file bytes.Buffer
	w, err := age.Encrypt(&file, recipient)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(w.Close(), os.WriteFile(path, file.Bytes(), 0o600)); err != nil {
		t.Fatal(err)
	}
}
