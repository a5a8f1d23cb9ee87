package inventory

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

// readAccounts lists the local users who are admins or have a login shell. An admin has user ID 0,
// is in the group sudo, wheel or admin, or may run every command through sudo.
func (m machine) readAccounts(context.Context, readRequest) (reading, error) {
	users, err := m.readTable("/etc/passwd", 7)
	if err != nil {
		return reading{}, err
	}
	groups, err := m.readTable("/etc/group", 4)
	if err != nil {
		return reading{}, err
	}

	sudoers, err := m.readSudoers()
	if err != nil && causeOf(err) != causeDenied {
		return reading{}, err
	}

	// Collect the members of the admin groups. Grantees are written as in sudoers(5), and a group's
	// row has its name, password, ID and members.
	grantees := append(parseSudoers(sudoers), "%sudo", "%wheel", "%admin")
	accounts := newFactSet("account")
	admins := newFactSet("admin")
	for _, g := range groups {
		if slices.Contains(grantees, "%"+g[0]) || slices.Contains(grantees, "%#"+g[2]) {
			grantees = append(grantees, "%#"+g[2])
			for _, member := range splitCommaList(g[3]) { // a member may come from a directory service
				admins.values[member] = ""
			}
		}
	}

	inv := &fleetv1.Inventory{}
	for _, u := range users {
		name := u[0]
		uid := u[2]
		gid := u[3]
		shell := cmp.Or(u[6], "/bin/sh")
		if uid == "" { // a reference to NIS
			continue
		}

		_, isAdmin := admins.values[name]
		isAdmin = isAdmin || parseNumber(uid) == 0 || slices.ContainsFunc(grantees, func(grantee string) bool { return grantee == name || grantee == "#"+uid || grantee == "%#"+gid })
		// Leave out a user who is not an admin and whose shell allows no login.
		if isAdmin {
			admins.values[name] = ""
		} else if slices.Contains([]string{"nologin", "false", "sync", "halt", "shutdown"}, path.Base(shell)) {
			continue
		}

		accounts.values[name] = shell
		inv.Accounts = append(inv.Accounts, &fleetv1.Account{Name: name, Uid: uint32(parseNumber(uid)), Admin: isAdmin, Shell: shell})
	}

	// The only error that can remain is the denied access to sudoers.
	if err != nil {
		err = permanentError{causeDenied, "only root can read sudoers, so admins named there are missing"}
	}
	return newReading(inv, accounts, admins), err
}

// readTable returns the rows of a colon-separated file such as passwd(5). An empty file is an
// error, because it means that the file is being rewritten.
func (m machine) readTable(name string, columns int) (rows [][]string, err error) {
	err = m.parseFile(name, lineParser(func(line []byte) {
		if row := strings.Split(string(line), ":"); len(row) == columns && !strings.HasPrefix(row[0], "#") {
			rows = append(rows, row)
		}
	}))
	if err == nil && len(rows) == 0 {
		err = errors.New(name + " has no entries")
	}
	return rows, err
}

// readSudoers returns the joined text of the files that sudo reads by default.
func (m machine) readSudoers() (string, error) {
	paths := slices.DeleteFunc(m.glob("/etc/sudoers.d/*"), func(p string) bool {
		info, err := os.Stat(p)
		isIrregular := err != nil || !info.Mode().IsRegular()
		return isIrregular || strings.Contains(info.Name(), ".") || strings.HasSuffix(p, "~")
	})

	var text strings.Builder
	for _, p := range append(paths, m.fullPath("/etc/sudoers")) {
		data, err := os.ReadFile(p)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
		text.Write(append(data, '\n'))
	}
	return text.String(), nil
}

// parseSudoers returns the users and groups that may run all commands as root. They are written as
// in sudoers(5): user, #uid, %group or %#gid.
func parseSudoers(text string) (grantees []string) {
	aliases := map[string][]string{}
	for line := range strings.Lines(strings.NewReplacer("\\\r\n", " ", "\\\n", " ").Replace(text)) {
		left, right, _ := strings.Cut(line, "=")
		right, _, _ = strings.Cut(right, "#")
		names := splitCommaList(left)
		switch {
		// Skip blank lines and comments. "#" followed by a number is a user ID.
		case len(names) < 2 || strings.HasPrefix(names[0], "#") && parseNumber(names[0][1:]) == 0:
		case names[0] == "User_Alias":
			aliases[names[1]] = splitCommaList(right)
		case !strings.HasPrefix(names[0], "Defaults") && !strings.HasSuffix(names[0], "_Alias") && allowsAllAsRoot(right):
			grantees = append(grantees, names[:len(names)-1]...) // the last name is the host
		}
	}

	// Expand the aliases, each at most once.
	for i := 0; i < len(grantees); i++ {
		grantees = append(grantees, aliases[grantees[i]]...)
		delete(aliases, grantees[i])
	}
	return grantees
}

// allowsAllAsRoot reports whether a sudoers command list, such as "(www) /bin/ls, (ALL:ALL)
// NOPASSWD: ALL", allows every command as root.
func allowsAllAsRoot(spec string) bool {
	// Each clause has the form "USERS) COMMANDS". Commands before the first bracket run as root,
	// which the added prefix expresses.
	return slices.ContainsFunc(strings.Split("root)"+spec, "("), func(clause string) bool {
		runAsSpec, commands, _ := strings.Cut(clause, ")")
		runAsSpec, _, _ = strings.Cut(runAsSpec, ":")
		users := splitCommaList(runAsSpec)
		return (slices.Contains(users, "root") || slices.Contains(users, "ALL")) && slices.Contains(splitCommaList(strings.ReplaceAll(commands, ":", " ")), "ALL")
	})
}

func splitCommaList(s string) []string { return strings.Fields(strings.ReplaceAll(s, ",", " ")) }
