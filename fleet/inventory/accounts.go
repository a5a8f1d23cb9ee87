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

// accounts reads local users. An admin has user ID 0, is in one of the usual
// groups, or may run every command through sudo.
func (m machine) accounts(context.Context, request) (reading, error) {
	users, err := m.table("/etc/passwd", 7)
	if err != nil {
		return reading{}, err
	}
	groups, err := m.table("/etc/group", 4)
	if err != nil {
		return reading{}, err
	}
	sudoers, err := m.sudoers()
	if err != nil && causeOf(err) != denied {
		return reading{}, err
	}
	granted := append(parseSudoers(sudoers), "%sudo", "%wheel", "%admin")
	accounts := factsOf("account")
	admins := factsOf("admin")
	for _, g := range groups {
		if slices.Contains(granted, "%"+g[0]) || slices.Contains(granted, "%#"+g[2]) {
			granted = append(granted, "%#"+g[2])
			for _, member := range commaList(g[3]) { // perhaps of a directory service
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
		_, admin := admins.values[name]
		admin = admin || number(uid) == 0 || slices.ContainsFunc(granted, func(who string) bool { return who == name || who == "#"+uid || who == "%#"+gid })
		if admin {
			admins.values[name] = ""
		} else if slices.Contains([]string{"nologin", "false", "sync", "halt", "shutdown"}, path.Base(shell)) {
			continue
		}
		accounts.values[name] = shell
		inv.Accounts = append(inv.Accounts, &fleetv1.Account{Name: name, Uid: uint32(number(uid)), Admin: admin, Shell: shell})
	}
	if err != nil {
		err = obstacle{denied, "only root can read sudoers, so admins named there are missing"}
	}
	return found(inv, accounts, admins), err
}

// table reads the rows of a file like passwd(5). An empty one is being rewritten.
func (m machine) table(name string, columns int) (rows [][]string, err error) {
	err = m.parseFile(name, lines(func(line []byte) {
		if row := strings.Split(string(line), ":"); len(row) == columns && !strings.HasPrefix(row[0], "#") {
			rows = append(rows, row)
		}
	}))
	if err == nil && len(rows) == 0 {
		err = errors.New(name + " has no entries")
	}
	return rows, err
}

// sudoers joins the files that sudo reads by default.
func (m machine) sudoers() (string, error) {
	paths := slices.DeleteFunc(m.glob("/etc/sudoers.d/*"), func(p string) bool {
		info, err := os.Stat(p)
		isNoFile := err != nil || !info.Mode().IsRegular()
		return isNoFile || strings.Contains(info.Name(), ".") || strings.HasSuffix(p, "~")
	})
	var text strings.Builder
	for _, p := range append(paths, m.path("/etc/sudoers")) {
		data, err := os.ReadFile(p)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
		text.Write(append(data, '\n'))
	}
	return text.String(), nil
}

// parseSudoers lists who may run ALL as root, as sudoers(5) writes them: user,
// #uid, %group or %#gid.
func parseSudoers(text string) (granted []string) {
	aliases := map[string][]string{}
	for line := range strings.Lines(strings.NewReplacer("\\\r\n", " ", "\\\n", " ").Replace(text)) {
		left, right, _ := strings.Cut(line, "=")
		right, _, _ = strings.Cut(right, "#")
		who := commaList(left)
		switch {
		case len(who) < 2 || strings.HasPrefix(who[0], "#") && number(who[0][1:]) == 0:
		case who[0] == "User_Alias":
			aliases[who[1]] = commaList(right)
		case !strings.HasPrefix(who[0], "Defaults") && !strings.HasSuffix(who[0], "_Alias") && allAsRoot(right):
			granted = append(granted, who[:len(who)-1]...) // the last is the host
		}
	}
	for i := 0; i < len(granted); i++ {
		granted = append(granted, aliases[granted[i]]...)
		delete(aliases, granted[i])
	}
	return granted
}

// allAsRoot judges a list such as "(www) /bin/ls, (ALL:ALL) NOPASSWD: ALL".
func allAsRoot(spec string) bool {
	return slices.ContainsFunc(strings.Split("root)"+spec, "("), func(clause string) bool {
		as, commands, _ := strings.Cut(clause, ")")
		as, _, _ = strings.Cut(as, ":")
		users := commaList(as)
		return (slices.Contains(users, "root") || slices.Contains(users, "ALL")) && slices.Contains(commaList(strings.ReplaceAll(commands, ":", " ")), "ALL")
	})
}

func commaList(s string) []string { return strings.Fields(strings.ReplaceAll(s, ",", " ")) }
