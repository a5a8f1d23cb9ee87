package restic

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Accounts maps a machine's user IDs and group IDs to their names. An empty name means that no
// account had the ID, not even in a directory service such as LDAP. Nothing is known about an ID
// that is missing from the map.
type Accounts struct {
	Users  map[uint32]string `json:"users"`
	Groups map[uint32]string `json:"groups"`
}

// accountsPrefix begins the dummy exclude patterns that store a machine's Accounts in its snapshot.
// The patterns match no file. They are needed because restic saves the names of owners, but only
// the numeric IDs in an ACL. Patterns are used because a snapshot has no field for notes, and tags
// would clutter restic's listings.
const accountsPrefix = "/proc/warren-accounts/"

// asExcludePatterns encodes the accounts as exclude patterns that begin with accountsPrefix. It
// returns nil if there are no users, or if the accounts are too large for a command line.
func (a Accounts) asExcludePatterns() (patterns []string) {
	// Linux limits one argument to 128 KiB, and usually all arguments together to 2 MiB.
	const (
		bytesPerPattern = 90_000
		maxBytes        = 1 << 20
	)
	encoded, _ := json.Marshal(a) // maps of strings always encode
	if len(a.Users) == 0 || len(encoded) > maxBytes {
		return nil
	}

	for part := range slices.Chunk(encoded, bytesPerPattern) {
		patterns = append(patterns, accountsPrefix+base64.RawURLEncoding.EncodeToString(part))
	}
	return patterns
}

// ownerPattern matches the owner of one entry in the output of "restic find". Its groups are the
// UID, the GID, the user's name and the group's name. No file name can imitate the pattern, since
// JSON escapes quotes.
var ownerPattern = regexp.MustCompile(`,"uid":(\d+),"gid":(\d+)(?:,"user":("(?:[^"\\]|\\.)*"))?(?:,"group":("(?:[^"\\]|\\.)*"))?`)

// Accounts returns the accounts that a machine had when it made a snapshot. If the snapshot's
// exclude patterns do not contain the accounts, Accounts collects the owners of the snapshot's
// files instead, and complete is false.
func (r Repository) Accounts(ctx context.Context, snapshot Snapshot) (accounts Accounts, complete bool, _ error) {
	var encoded []byte
	for _, pattern := range snapshot.Excludes {
		if text, hasPrefix := strings.CutPrefix(pattern, accountsPrefix); hasPrefix {
			// A damaged pattern makes Unmarshal fail below.
			encoded, _ = base64.RawURLEncoding.AppendDecode(encoded, []byte(text))
		}
	}
	if json.Unmarshal(encoded, &accounts) == nil {
		return accounts, true, nil
	}

	// Only "restic find" prints the names of owners. Its output is one long line, and is not valid
	// JSON where a folder is damaged. So the output is split at closing braces, and matched with a
	// regular expression.
	accounts = Accounts{Users: map[uint32]string{}, Groups: map[uint32]string{}}
	stdout := &lineWriter{delimiter: "}", onLine: func(entry []byte) error {
		if match := ownerPattern.FindSubmatch(entry); match != nil {
			addName(accounts.Users, match[1], match[3])
			addName(accounts.Groups, match[2], match[4])
		}
		return nil
	}}
	_, err := r.runRestic(ctx, nil, stdout, "find", "--no-lock", "--snapshot="+snapshot.ID, "--", "*")
	return accounts, false, err
}

// addName adds an account to names, given its decimal ID and its name as a JSON string.
func addName(names map[uint32]string, digits, quotedName []byte) {
	id, err := strconv.ParseUint(string(digits), 10, 32)
	var name string
	if err == nil && json.Unmarshal(quotedName, &name) == nil { // restic omits a name that it does not know
		names[uint32(id)] = name
	}
}

// OwnerIDs holds a set of user IDs and a set of group IDs.
type OwnerIDs struct{ Users, Groups map[uint32]bool }

// NewOwnerIDs returns empty sets.
func NewOwnerIDs() OwnerIDs { return OwnerIDs{Users: map[uint32]bool{}, Groups: map[uint32]bool{}} }

// ListOwners calls visit with the owner of each entry at or below the given paths of a snapshot.
// Without paths, it visits the whole snapshot. It does not report the accounts in ACLs, which
// restic does not list.
func (r Repository) ListOwners(ctx context.Context, snapshot string, paths []string, visit func(path string, uid, gid uint32)) error {
	type node struct {
		Path     string
		UID, GID uint32
	}
	stdout := jsonLines(func(n node) {
		if n.Path != "" {
			visit(n.Path, n.UID, n.GID)
		}
	})

	args := append([]string{"ls", "--no-lock", "--recursive", "--", snapshot}, paths...)
	_, err := r.runRestic(ctx, nil, stdout, args...)
	return err
}
