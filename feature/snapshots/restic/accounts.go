package restic

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"regexp"
	"strconv"
	"strings"
)

// Accounts has the names of a machine's users and groups, by their numbers. An empty name stands for a
// number that no local account had.
type Accounts struct {
	Users  map[uint32]string `json:"users"`
	Groups map[uint32]string `json:"groups"`
}

// accountsPrefix begins an exclude pattern that matches nothing, and carries a machine's Accounts into
// its snapshot. restic itself saves the names of owners, but only the numbers in an ACL. A snapshot has
// no field for notes, and a tag would fill restic's lists.
const accountsPrefix = "/proc/warren-accounts/"

// patterns returns the pattern that carries the accounts, unless there are none or too many.
func (a Accounts) patterns() []string {
	const maxBytes = 90_000       // Linux limits an argument to 128 KiB
	encoded, _ := json.Marshal(a) // maps of strings always encode
	if len(a.Users) == 0 || len(encoded) > maxBytes {
		return nil
	}
	return []string{accountsPrefix + base64.RawURLEncoding.EncodeToString(encoded)}
}

// foundOwner matches the owner of one entry in the output of find. No file name can imitate it, since
// JSON escapes quotes.
var foundOwner = regexp.MustCompile(`,"uid":(\d+),"gid":(\d+)(?:,"user":("(?:[^"\\]|\\.)*"))?(?:,"group":("(?:[^"\\]|\\.)*"))?`)

// Accounts returns the accounts that a machine had when it made a snapshot. If the snapshot does not
// carry them, they are collected from its files, and complete is false.
func (r Repository) Accounts(ctx context.Context, snapshot Snapshot) (accounts Accounts, complete bool, _ error) {
	for _, pattern := range snapshot.Excludes {
		text, hasPrefix := strings.CutPrefix(pattern, accountsPrefix)
		encoded, err := base64.RawURLEncoding.DecodeString(text)
		if hasPrefix && err == nil && json.Unmarshal(encoded, &accounts) == nil {
			return accounts, true, nil
		}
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
	if err == nil && names[uint32(number)] == "" {
		var name string
		_ = json.Unmarshal(quotedName, &name) // restic leaves out a name that it does not know
		names[uint32(number)] = name
	}
}
