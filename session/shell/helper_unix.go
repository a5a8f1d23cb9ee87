//go:build unix

package shell

import (
	"os"

	holderv1 "warren/api/warren/holder/v1"
	"warren/session/account"
	"warren/session/holder"
	"warren/session/pam"
)

// RunHelper is the main function of two helper processes: the holder of terminals, and the helper
// that enters a PAM session. For any other command line, isHelper is false.
func RunHelper(args []string) (code int, isHelper bool) {
	if code, isHelper := pam.RunHelper(args); isHelper {
		return code, true
	}

	h := newTerminalSet(defaultLimits())
	h.helper = []string{"/proc/self/exe", os.Args[0]} // only Linux uses it
	return holder.RunHelper(args, h.serveRequest)
}

// accountOf converts the OS account in the node's request to the holder.
func accountOf(a *holderv1.Account) (account.Account, error) {
	return account.Account{
		Name: a.GetName(), UID: a.GetUid(), GID: a.GetGid(), Groups: a.GetGroups(), Home: a.GetHome(), Shell: a.GetShell(), Change: a.GetChange(),
	}, nil
}
