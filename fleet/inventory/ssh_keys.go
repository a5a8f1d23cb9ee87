package inventory

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

const (
	// keyNoun has facts of the form "OWNER FINGERPRINT": "TYPE COMMENT".
	keyNoun = "ssh_key"
	// The bounds are for each file or pattern, so that no user can crowd out another's keys.
	maxKeyFile    = 1 << 20
	maxKeys       = 200
	maxKeyComment = 80
	// followsSettings is in the Kept of each reading that has followed Include and wildcards. It is no
	// owner's name.
	followsSettings = ":settings"
)

// keyFile is a file that sshd may take keys from.
type keyFile struct {
	// owner is the user whom its keys let in, or the file's path if it serves several users.
	owner string
	// path may have wildcards.
	path string
	// home is empty unless the file lies in the owner's home folder.
	home string
	// isNewlyWatched tells that an older version may not have read it.
	isNewlyWatched bool
}

// sshKeys reads the authorized_keys files of local accounts, and of other folders in /home,
// which are those of a directory's users.
func (m machine) sshKeys(_ context.Context, req request) (reading, error) {
	users, err := m.table("/etc/passwd", 7)
	if err != nil {
		return reading{}, err
	}
	folders, _ := m.names("/home") // not every machine has it
	for _, name := range folders {
		users = append(users, []string{name, "", "", "", "", "/home/" + name, ""})
	}

	return m.readUsersKeys(sshdFolder, users, nil, req)
}

// readUsersKeys reads files, and those of users, which are rows of passwd(5). It looks at sshd's
// defaults and at every AuthorizedKeysFile of its settings, whichever users that applies to.
func (m machine) readUsersKeys(folder string, users [][]string, files []keyFile, req request) (reading, error) {
	defaults := []string{".ssh/authorized_keys", ".ssh/authorized_keys2"}
	configured, settingsErr := m.sshdSettings(folder, "AuthorizedKeysFile")

	seen := map[string]bool{}
	for _, f := range files {
		seen[f.path] = true
	}
	for _, pattern := range slices.Concat(defaults, configured) {
		for _, u := range users {
			f := keyFileOf(pattern, u[0], u[2], u[5])
			f.isNewlyWatched = !slices.Contains(defaults, pattern)
			if pattern != "none" && isAbsolute(f.path) && !seen[f.path] {
				seen[f.path] = true
				files = append(files, f)
			}
		}
	}

	r, err := m.readKeyFiles(files, req)
	return r, cmp.Or(err, settingsErr)
}

// keyFileOf fills in the tokens of sshd_config(5).
func keyFileOf(pattern, user, uid, home string) keyFile {
	if rest, ok := strings.CutPrefix(pattern, "~/"); ok { // sshd takes its own home
		pattern = "/root/" + rest
	}
	if isAbsolute(pattern) && !strings.Contains(pattern, "%") {
		return keyFile{owner: pattern, path: pattern}
	}

	name := pattern
	if strings.Contains(pattern, "%") {
		name = strings.NewReplacer("%%", "%", "%h", home, "%u", user, "%U", uid).Replace(pattern)
	}
	if isAbsolute(pattern) {
		return keyFile{owner: user, path: path.Clean(name)}
	}
	if !isAbsolute(name) {
		name = path.Join(home, name)
	}
	return keyFile{owner: user, path: path.Clean(name), home: home}
}

// readKeyFiles keeps the earlier keys of an owner whose file cannot be read, or whose home is not
// mounted. Kept names the owners whose files have been unreadable from the first reading on:
// their keys are not new when they come into sight. Nor are those that an older version may not
// have looked for.
func (m machine) readKeyFiles(files []keyFile, req request) (reading, error) {
	keys := factsOf(keyNoun)
	keys.firstRead = map[string]bool{}
	neverRead := map[string]string{followsSettings: ""}
	_, hasFollowed := req.last.Kept[followsSettings]
	var firstErr error
	for _, f := range files {
		inFile, err := m.readKeyFile(f.path)
		_, wasNeverRead := req.last.Kept[f.owner]
		for fingerprint, description := range inFile {
			subject := tidyText(f.owner + " " + fingerprint)
			keys.values[subject] = description
			keys.firstRead[subject] = wasNeverRead || f.isNewlyWatched && !hasFollowed
		}

		if err == nil || isAbsent(err) && (f.home == "" || m.has(f.home)) {
			continue
		}
		keepKeys(f.owner, req.keys, keys.values)
		if isAbsent(err) {
			continue
		}
		if len(inFile) == 0 && (req.keys == nil || wasNeverRead) {
			neverRead[f.owner] = ""
		}
		if firstErr == nil || causeOf(firstErr) != failed && causeOf(err) == failed {
			firstErr = err
		}
	}

	r := found(&fleetv1.Inventory{}, keys)
	r.Kept = neverRead
	return r, firstErr
}

// keepKeys copies the earlier keys of an owner, up to a bound that a changing file cannot raise.
func keepKeys(owner string, earlier, present map[string]string) {
	prefix := tidyText(owner) + " SHA256:"
	var subjects []string
	for subject := range earlier {
		if _, isRead := present[subject]; !isRead && strings.HasPrefix(subject, prefix) {
			subjects = append(subjects, subject)
		}
	}

	slices.Sort(subjects)
	for _, subject := range subjects[:min(len(subjects), maxKeys)] {
		present[subject] = earlier[subject]
	}
}

// readKeyFile gives the descriptions of the keys in the files that match a pattern, by their
// fingerprints. With an error it also gives those that it could read.
func (m machine) readKeyFile(name string) (map[string]string, error) {
	text, err := m.readMatching(name)
	if errors.Is(err, fs.ErrPermission) {
		err = obstacle{denied, "the node may not read " + filepath.ToSlash(name)}
	}

	keys, isCut := parseKeys(string(text))
	switch {
	case isCut:
		return keys, lacking("only the first %d keys of %s are watched", maxKeys, name)
	case len(text) > maxKeyFile:
		return keys, fmt.Errorf("%s is too large to be read", name)
	}
	return keys, err
}

// readMatching joins the files that match a pattern, up to just over maxKeyFile bytes. It is
// fs.ErrNotExist where there is none.
func (m machine) readMatching(pattern string) ([]byte, error) {
	names, firstErr := m.expand(pattern)
	var text bytes.Buffer
	for _, name := range names {
		f, err := openUsersFile(m.path(name))
		if err == nil {
			_, err = text.ReadFrom(io.LimitReader(f, int64(maxKeyFile-text.Len())))
			text.WriteByte('\n')
			f.Close()
		}
		if !isAbsent(err) {
			firstErr = cmp.Or(firstErr, err)
		}
	}

	if text.Len() == 0 && firstErr == nil {
		return nil, fs.ErrNotExist
	}
	return text.Bytes(), firstErr
}

// parseKeys takes every word that is a public key, wherever it stands in its line. So a key of a
// type that is yet to come is found, and one that is quoted in an option hides no other.
func parseKeys(text string) (keys map[string]string, isCut bool) {
	keys = map[string]string{}
	for line := range strings.Lines(text) {
		if strings.HasPrefix(strings.TrimLeft(line, " \t"), "#") {
			continue
		}

		current := ""
		for _, word := range strings.FieldsFunc(line, func(r rune) bool { return strings.ContainsRune(" \t\r\n\x00", r) }) {
			keyType, fingerprint := parseKey(word)
			switch {
			case fingerprint != "" && len(keys) == maxKeys:
				return keys, true
			case fingerprint != "":
				current = fingerprint
				keys[current] = keyType
			case current != "" && len(keys[current])+len(word) < maxKeyComment && !strings.Contains(word, "AAAA"):
				keys[current] += " " + word
			}
		}
	}
	return keys, false
}

// parseKey reads the Base64 form of a public key, which begins with the length and the name of its
// type (RFC 4253, 6.6). The fingerprint is that of ssh-keygen -l, and empty for another word.
func parseKey(word string) (keyType, fingerprint string) {
	word = strings.ReplaceAll(strings.ReplaceAll(word, "\v", ""), "\f", "") // sshd skips these
	if !strings.HasPrefix(word, "AAAA") {
		return "", ""
	}
	key, err := base64.StdEncoding.DecodeString(word)
	if err != nil || len(key) < 4 || key[3] == 0 || key[3] > 64 || len(key) <= 4+int(key[3]) {
		return "", ""
	}

	sum := sha256.Sum256(key)
	return string(key[4:][:key[3]]), "SHA256:" + base64.RawStdEncoding.EncodeToString(sum[:])
}
