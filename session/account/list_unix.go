//go:build unix

package account

import (
	"os"
	"os/user"
	"strconv"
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
