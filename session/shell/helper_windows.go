package shell

import (
	holderv1 "warren/api/warren/holder/v1"
	"warren/session"
	"warren/session/account"
	"warren/session/holder"
)

// RunHelper is the main function of two helper processes: the holder of terminals, and the host of
// a pseudo console. For any other command line, isHelper is false.
func RunHelper(args []string) (code int, isHelper bool) {
	if code, isHelper := runHost(args); isHelper {
		return code, true
	}
	return holder.RunHelper(args, newTerminalSet(defaultLimits()).serveRequest)
}

// accountOf looks the OS user up again, because the node's request to the holder carries neither a
// Windows token nor a logon session.
func accountOf(a *holderv1.Account) (account.Account, error) {
	return account.Find(session.Request{Verb: Verb, OSUser: a.GetName()})
}

// leaveService does nothing on Windows, where process.releaseResources lets programs outlive the
// node.
func leaveService(*process, session.Request) {}
