package client

import (
	"fmt"

	"warren/consensus/policy"
)

// ExplainCommand is the command that tells why the policy refuses a verb. user may
// be empty.
func ExplainCommand(who, where, verb, user string) string {
	command := fmt.Sprintf("warren policy explain %s %s %s", who, where, verb)
	if user != "" && policy.Verb(verb).TakesUser() {
		command += " --user " + user
	}
	return command
}
