//go:build unix

package shell

import (
	"os"

	holderv1 "warren/api/warren/holder/v1"
	"warren/session/account"
	"warren/session/holder"
	"warren/session/pam"
)

// RunHelper is main for the process that holds terminals, and for one that enters a
// PAM session. For any other command line ours is false.
func RunHelper(args []string) (code int, ours bool) {
	if code, ours := pam.RunHelper(args); ours {
		return code, true
	}

	h := newHolding(usualLimits())
	h.helper = []string{"/proc/self/exe", os.Args[0]} // only Linux uses it
	return holder.RunHelper(args, h.serve)
}

func accountOf(a *holderv1.Account) (account.Account, error) {
	return account.Account{
		Name: a.GetName(), UID: a.GetUid(), GID: a.GetGid(), Groups: a.GetGroups(), Home: a.GetHome(), Shell: a.GetShell(), Change: a.GetChange(),
	}, nil
}
