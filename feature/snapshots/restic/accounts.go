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

// Accounts has the names of a machine's users and groups, by their numbers. An empty name stands for a
// number that no account had, not even in a directory. Nothing is known of a number that is missing.
type Accounts struct {
	Users  map[uint32]string `json:"users"`
	Groups map[uint32]string `json:"groups"`
}

// accountsPrefix begins the exclude patterns that match nothing, and carry a machine's Accounts into
// its snapshot. restic itself saves the names of owners, but only the numbers in an ACL. A snapshot has
// no field for notes, and a tag would fill restic's lists.
const accountsPrefix = "/proc/warren-accounts/"

// patterns returns the patterns that carry the accounts, unless there are none or too many.
func (a Accounts) patterns() (patterns []string) {
	// Linux limits an argument to 128 KiB, and usually all of them to 2 MiB.
	const (
		patternBytes = 90_000
		maxBytes     = 1 << 20
	)
	encoded, _ := json.Marshal(a) // maps of strings always encode
	if len(a.Users) == 0 || len(encoded) > maxBytes {
		return nil
	}
	for part := range slices.Chunk(encoded, patternBytes) {
		patterns = append(patterns, accountsPrefix+base64.RawURLEncoding.EncodeToString(part))
	}
	return patterns
}

// foundOwner matches the owner of one entry in the output of find. No file name can imitate it, since
// JSON escapes quotes.
var foundOwner = regexp.MustCompile(`,"uid":(\d+),"gid":(\d+)(?:,"user":("(?:[^"\\]|\\.)*"))?(?:,"group":("(?:[^"\\]|\\.)*"))?`)

// Accounts returns the accounts that a machine had when it made a snapshot. If the snapshot does not
// carry them, they are collected from its files, and complete is false.
func (r Repository) Accounts(ctx context.Context, snapshot Snapshot) (accounts Accounts, complete bool, _ error) {
	var encoded []byte
	for _, pattern := range snapshot.Excludes {
		if text, hasPrefix := strings.CutPrefix(pattern, accountsPrefix); hasPrefix {
			encoded, _ = base64.RawURLEncoding.AppendDecode(encoded, []byte(text)) // what is damaged is no JSON
		}
	}
	if json.Unmarshal(encoded, &accounts) == nil {
		return accounts, true, nil
	}

	// Only find prints names. Its output is one line, with plain text in it where a folder is damaged.
	accounts = Accounts{Users: map[uint32]string{}, Groups: map[uint32]string{}}
	stdout := &lineWriter{end: "}", onLine: func(entry []byte) error {
		if found := foundOwner.FindSubmatch(entry); found != nil {
			addName(accounts.Users, found[1], found[3])
			addName(accounts.Groups, found[2], found[4])
		}
		return nil
	}}
	_, err := r.run(ctx, nil, stdout, "find", "--no-lock", "--snapshot="+snapshot.ID, "--", "*")
	return accounts, false, err
}

func addName(names map[uint32]string, digits, quotedName []byte) {
	number, err := strconv.ParseUint(string(digits), 10, 32)
	var name string
	if err == nil && json.Unmarshal(quotedName, &name) == nil { // restic leaves out a name that it does not know
		names[uint32(number)] = name
	}
}

// Numbers is a set of users and a set of groups.
type Numbers struct{ Users, Groups map[uint32]bool }

// NewNumbers returns empty sets.
func NewNumbers() Numbers { return Numbers{Users: map[uint32]bool{}, Groups: map[uint32]bool{}} }

// ListOwners calls visit for the given paths of a snapshot and for all below them,
// or for the whole snapshot if there are none. restic does not list ACLs.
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
	_, err := r.run(ctx, nil, stdout, args...)
	return err
}
