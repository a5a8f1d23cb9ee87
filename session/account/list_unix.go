//go:build unix

package account

import (
	"os"
	"os/user"
	"strconv"
)

// Names returns the users that Find may accept, apart from root: the local users if the node runs
// as root, and otherwise the node's own user. Users of a directory service are not listed.
func Names() (names []string) {
	if own := os.Geteuid(); own != 0 {
		if me, err := user.LookupId(strconv.Itoa(own)); err == nil {
			names = append(names, me.Username)
		}
		return names
	}
	return localNames()
}
