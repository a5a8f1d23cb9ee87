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
	// sshKeyCategory is the category of the facts about SSH keys. Their subjects have the form
	// "OWNER FINGERPRINT", and their values "TYPE COMMENT".
	sshKeyCategory = "ssh_key"
	// These limits apply to each file or pattern separately, so that no user can crowd out another
	// user's keys.
	maxKeyFileBytes = 1 << 20
	maxKeys         = 200
	maxKeyComment   = 80
	// followsSettingsKey is a marker in a reading's SavedValues. It is missing in readings by older
	// versions of warren, which did not follow Include and wildcards in sshd's settings. The colon
	// keeps it apart from the owners' names.
	followsSettingsKey = ":settings"
)

// keyFile is a file from which sshd may take authorised keys.
type keyFile struct {
	// owner is the user whose account the keys open, or the file's path if it serves several users.
	owner string
	// path may have wildcards.
	path string
	// home is empty unless the file lies in the owner's home folder.
	home string
	// isNewlyWatched is true if an older version of warren may not have read the file.
	isNewlyWatched bool
}

// readSSHKeys reads the authorized_keys files of the local accounts. It also reads those in the
// other folders of /home, which belong to users of a directory service.
func (m machine) readSSHKeys(_ context.Context, req readRequest) (reading, error) {
	users, err := m.readTable("/etc/passwd", 7)
	if err != nil {
		return reading{}, err
	}
	folders, _ := m.listFolder("/home") // not every machine has it
	// Add a row of passwd(5) for each folder, with only the name and the home folder.
	for _, name := range folders {
		users = append(users, []string{name, "", "", "", "", "/home/" + name, ""})
	}

	return m.readUsersKeys(sshdFolder, users, nil, req)
}

// readUsersKeys reads the given files, and the key files of users, which are rows of passwd(5). For
// each user it tries sshd's default paths and every AuthorizedKeysFile in sshd's settings, even one
// that is meant for other users.
func (m machine) readUsersKeys(configFolder string, users [][]string, files []keyFile, req readRequest) (reading, error) {
	defaults := []string{".ssh/authorized_keys", ".ssh/authorized_keys2"}
	configured, settingsErr := m.sshdSettings(configFolder, "AuthorizedKeysFile")

	seen := map[string]bool{}
	for _, f := range files {
		seen[f.path] = true
	}
	for _, pattern := range slices.Concat(defaults, configured) {
		for _, u := range users {
			// These fields of the row are the name, the user ID and the home folder.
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

// keyFileOf returns a user's key file for an AuthorizedKeysFile pattern, with the tokens of
// sshd_config(5) filled in.
func keyFileOf(pattern, user, uid, home string) keyFile {
	if rest, ok := strings.CutPrefix(pattern, "~/"); ok { // sshd expands ~ to its own home folder
		pattern = "/root/" + rest
	}
	// An absolute path without tokens is the same file for all users.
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

// readKeyFiles returns the keys in files as facts. If an owner's file cannot be read, or the home
// folder is not mounted, the owner's earlier keys are kept.
//
// A key that merely becomes visible causes no event. That applies to the owners whose files have
// been unreadable since the first reading, which SavedValues lists. It also applies to the files
// that an older version of warren may not have read.
func (m machine) readKeyFiles(files []keyFile, req readRequest) (reading, error) {
	keys := newFactSet(sshKeyCategory)
	keys.suppressEvent = map[string]bool{}
	neverRead := map[string]string{followsSettingsKey: ""}
	_, lastFollowedSettings := req.last.SavedValues[followsSettingsKey]
	var firstErr error

	for _, f := range files {
		fileKeys, err := m.readKeyFile(f.path)
		_, wasNeverRead := req.last.SavedValues[f.owner]
		for fingerprint, description := range fileKeys {
			subject := sanitiseText(f.owner + " " + fingerprint)
			keys.values[subject] = description
			keys.suppressEvent[subject] = wasNeverRead || f.isNewlyWatched && !lastFollowedSettings
		}

		// A missing file means that there are no keys, unless the whole home folder is missing.
		if err == nil || isAbsent(err) && (f.home == "" || m.hasFile(f.home)) {
			continue
		}
		keepEarlierKeys(f.owner, req.sshKeys, keys.values)
		if isAbsent(err) {
			continue
		}
		// Remember an owner whose keys have not been readable since the first reading.
		if len(fileKeys) == 0 && (req.sshKeys == nil || wasNeverRead) {
			neverRead[f.owner] = ""
		}
		// Report the first error, but prefer a failure to a permanent error.
		if firstErr == nil || causeOf(firstErr) != causeFailed && causeOf(err) == causeFailed {
			firstErr = err
		}
	}

	r := newReading(&fleetv1.Inventory{}, keys)
	r.SavedValues = neverRead
	return r, firstErr
}

// keepEarlierKeys copies an owner's earlier keys into current. It copies at most maxKeys, so that a
// file which keeps changing cannot make the facts grow without limit.
func keepEarlierKeys(owner string, earlier, current map[string]string) {
	prefix := sanitiseText(owner) + " SHA256:"
	var subjects []string
	for subject := range earlier {
		if _, isRead := current[subject]; !isRead && strings.HasPrefix(subject, prefix) {
			subjects = append(subjects, subject)
		}
	}

	slices.Sort(subjects)
	for _, subject := range subjects[:min(len(subjects), maxKeys)] {
		current[subject] = earlier[subject]
	}
}

// readKeyFile returns the keys in the files that match a pattern, as a map from fingerprint to
// description. After an error it still returns the keys that it could read.
func (m machine) readKeyFile(pattern string) (map[string]string, error) {
	text, err := m.readMatching(pattern)
	if errors.Is(err, fs.ErrPermission) {
		err = permanentError{causeDenied, "the node may not read " + filepath.ToSlash(pattern)}
	}

	keys, isCut := parseKeys(string(text))
	switch {
	case isCut:
		return keys, unsupportedErrorf("only the first %d keys of %s are watched", maxKeys, pattern)
	case len(text) > maxKeyFileBytes:
		return keys, fmt.Errorf("%s is too large to be read", pattern)
	}
	return keys, err
}

// readMatching returns the joined contents of the files that match a pattern. It stops just after
// maxKeyFileBytes. It returns fs.ErrNotExist if there is no such file.
func (m machine) readMatching(pattern string) ([]byte, error) {
	names, firstErr := m.expandPattern(pattern)
	var text bytes.Buffer
	for _, name := range names {
		f, err := openUsersFile(m.fullPath(name))
		if err == nil {
			_, err = text.ReadFrom(io.LimitReader(f, int64(maxKeyFileBytes-text.Len())))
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

// parseKeys maps the fingerprint of each key in text to its type and comment. isCut is true if
// there are more than maxKeys.
//
// Every word that is a public key counts, wherever it stands in its line. So keys of future types
// are found, and a key that is quoted in an option cannot hide the real one.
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
			// A word after a key is part of its comment, unless it looks like another key.
			case current != "" && len(keys[current])+len(word) < maxKeyComment && !strings.Contains(word, "AAAA"):
				keys[current] += " " + word
			}
		}
	}
	return keys, false
}

// parseKey parses the Base64 form of a public key, which begins with the length and the name of its
// type (RFC 4253, 6.6). The fingerprint has the form that "ssh-keygen -l" prints. It is empty if
// word is not a key.
func parseKey(word string) (keyType, fingerprint string) {
	word = strings.ReplaceAll(strings.ReplaceAll(word, "\v", ""), "\f", "") // sshd skips these
	if !strings.HasPrefix(word, "AAAA") {
		return "", ""
	}
	key, err := base64.StdEncoding.DecodeString(word)
	// key[3] is the last byte of the four that give the length of the type's name. Key data must
	// follow that name.
	if err != nil || len(key) < 4 || key[3] == 0 || key[3] > 64 || len(key) <= 4+int(key[3]) {
		return "", ""
	}

	sum := sha256.Sum256(key)
	return string(key[4:][:key[3]]), "SHA256:" + base64.RawStdEncoding.EncodeToString(sum[:])
}
