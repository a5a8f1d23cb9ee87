package client

import (
	"warren/consensus/policy"
	"warren/node/fault"
)

// TakesUser reports whether a policy verb, such as "shell", acts as an OS user of the machine.
func TakesUser(verb string) bool { return policy.Verb(verb).TakesUser() }

// NamesTechnician reports whether a policy grants something to a technician by name, directly or
// through a group.
func NamesTechnician(text []byte, name string) bool {
	p, err := policy.Parse(text)
	return err == nil && p.Names(name)
}

// CheckPolicy parses a policy as every machine would. It needs no node, and does not run the
// policy's tests. The error names the line and column.
func CheckPolicy(text []byte) error {
	if _, err := policy.Parse(text); err != nil {
		return fault.New(fault.Invalid, "%w", err)
	}
	return nil
}
