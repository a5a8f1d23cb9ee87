// Package pam runs a program in a PAM session of its user, or only applies PAM's account rules, on
// Linux.
//
// A static binary cannot load PAM's modules, so the system's su opens the session, and keeps it
// open by running a placeholder script. The program starts beside su, and copies the settings that
// the modules have applied to su's process:
//
//	caller --+-- su ---- sh       reports umask and environment, and waits for Close
//	         |    :
//	         |    : control group, mounts, limits, priority, groups, no_new_privs
//	         |    v
//	         +-- helper, which becomes the user and executes the program
//
// The helper is warren's own binary, started again. The helper sets the login UID, and a terminal
// is recorded in utmp and wtmp; su does neither.
//
// A preloaded library makes su tell PAM the remote host. For Check it also ends su once the account
// rules have passed. If su does not load the library, the user is refused.
//
// The program is the caller's own child and leads its own session, as with account.Start. Nothing
// that PAM prints reaches the program's output, and PAM reads none of its input. The session is
// closed when the caller dies.
//
// The program does not inherit keyrings, capabilities, a changed root directory, terminal auditing,
// or the labels of SELinux and AppArmor.
package pam
