package statedir

import (
	"crypto/ed25519"
	"encoding/base32"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"warren/internal/disk"
	"warren/internal/textfile"
	"warren/node/fault"
	"warren/node/platform"
)

// RecoveryText returns the printable text of a recovery key, for the mesh with that name and ID.
func RecoveryText(name, mesh string, key ed25519.PrivateKey) []byte {
	code := base32.StdEncoding.WithPadding(base32.NoPadding).EncodeToString(key.Seed())
	var groups []string
	for len(code) > 4 {
		groups = append(groups, code[:4])
		code = code[4:]
	}
	groups = append(groups, code)

	return fmt.Appendf(nil, `Recovery key of the warren mesh %q
mesh id %s

%s

Who holds this key can revoke anyone and take the mesh over when every admin
key is lost. Print it or write it down, keep it away from any computer, and
delete this file.
`, name, mesh, strings.Join(groups, "-"))
}

// DeleteRecoveryCopy deletes the recovery key that the creation of the mesh has left in the state
// directory. A missing file is not an error.
func (f Files) DeleteRecoveryCopy() error { return platform.RemoveAll(f.dir.Recovery()) }

// ReadRecoveryKey finds the key in the output of RecoveryText, or in a text typed from paper. The
// key may be on one line or several, with any separators between its groups.
func ReadRecoveryKey(text []byte) (ed25519.PrivateKey, error) {
	// Convert the text to UTF-8, and try each line, each paragraph and each run of 13 groups.
	plain := strings.ReplaceAll(string(textfile.DecodeLenient(text)), "\r", "")
	amidText := regexp.MustCompile(`(\w{4}-){12}\w{4}`).FindAllString(plain, -1)
	for _, part := range slices.Concat(strings.Split(plain, "\n"), strings.Split(plain, "\n\n"), amidText) {
		if seed := parseSeed(part); len(seed) == ed25519.SeedSize {
			return ed25519.NewKeyFromSeed(seed), nil
		}
	}

	return nil, fault.New(fault.Invalid, "this file contains no recovery key, which has 13 groups of four letters and digits").
		Try("the file with the recovery key that you saved when the mesh was created, as UTF-8 text")
}

// parseSeed decodes a text that consists only of groups of four base32 characters.
func parseSeed(text string) []byte {
	groups := strings.FieldsFunc(strings.ToUpper(text), func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
	for _, g := range groups {
		if len(g)%4 != 0 {
			return nil
		}
	}

	// Base32 lacks these digits, so they are mistyped letters.
	code := strings.NewReplacer("0", "O", "1", "I", "8", "B").Replace(strings.Join(groups, ""))
	seed, _ := base32.StdEncoding.WithPadding(base32.NoPadding).DecodeString(code)
	return seed
}

// NoteRecoveryKeyFile remembers the file outside the state directory in which the creation of the mesh
// has saved the recovery key.
func (f Files) NoteRecoveryKeyFile(path string) error {
	return disk.Save(f.dir.Fleet("recovery-key-file"), []byte(path))
}

// RecoveryKeyFile returns the path that NoteRecoveryKeyFile was given, or "".
func (f Files) RecoveryKeyFile() string {
	path, _ := os.ReadFile(f.dir.Fleet("recovery-key-file"))
	return string(path)
}
