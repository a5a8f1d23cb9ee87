package client

import (
	"fmt"

	"warren/consensus/policy"
	"warren/node/fault"
	"warren/session"
)

// ExplainCommand returns the command line that explains why the policy refuses a technician a verb,
// such as "shell", on a device. user is the OS user, and may be empty.
func ExplainCommand(technician, device, verb, user string) string {
	command := fmt.Sprintf("warren policy explain %s %s %s", technician, device, verb)
	if user != "" && policy.Verb(verb).TakesUser() {
		command += " " + session.UserFlag(user)
	}
	return command
}

// Lost returns the error for a session with a device that broke off without a reason.
func Lost(device string) error {
	return fault.New(fault.Unavailable, "%s: %w", device, session.ErrLost).Try("warren ping %s", device).Says(fault.ConnectionLost)
}
