// Package osuser defines which OS users the wildcard "*" in a policy's grant covers.
//
// Two packages need this rule: consensus/policy, to explain, test and compare policies, and
// session, when a device admits a terminal, a file transfer or a job. Both call this package, so
// they cannot disagree.
//
// The rule is the same on every operating system. The package does not look up accounts;
// session/account resolves a name on a particular machine.
package osuser
