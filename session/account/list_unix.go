//go:build unix

package account

import (
	"os"
	"os/user"
	"strconv"
	"strings"
)

// Names are the users that Find may accept, root aside: the node's own, and for root
// the local ones. A directory service has more.
func Names() (names []string) {
	if own := os.Geteuid(); own != 0 {
		if me, err := user.LookupId(strconv.Itoa(own)); err == nil {
			names = append(names, me.Username)
		}
		return names
	}
	return localNames()
}

// loginNames puts people before system accounts that have a shell, such as postgres.
func loginNames(passwd string) []string {
	const firstPerson = 1000 // UID_MIN of login.defs(5)
	var people, system []string
	for line := range strings.Lines(passwd) {
		fields := strings.Split(strings.TrimSpace(line), ":")
		if len(fields) != 7 || !mayLogIn(fields[6]) {
			continue
		}
		switch uid, err := number(fields[2]); {
		case err != nil || uid == 0:
		case uid < firstPerson:
			system = append(system, fields[0])
		default:
			people = append(people, fields[0])
		}
	}
	return append(people, system...)
}
