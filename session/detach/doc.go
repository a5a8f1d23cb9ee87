// Package detach frees the programs of sessions from the limits that a service manager puts on the
// node: its view of the file system, and its control group.
//
//	systemd --+-- warren.service        the node; it may write to its state folder alone
//	          |       |
//	          |     Files: programs see the file system as process 1 does
//	          |       |
//	          |       v
//	          +-- warren-shell-ID.scope  the programs, moved there by Leave
//	          +-- warren-job-ID.scope    the program of a job, put there by Confine
//	          +-- warren-holder-PID.scope  the holder of terminals, moved there by Self
//
// A program can therefore save its work wherever its user may, and programs that are left running,
// such as tmux or a daemon, survive a restart of the service, as they do under sshd. Scopes are
// made only for programs that run longer than a moment. Without systemd, or if the node is not a
// service, these functions leave programs where they are, since other service managers stop only
// the node.
//
// Writable is for the node itself, which sees its state folder through a mount of its own.
// WithoutLinks is for a program that reads users' folders as root.
//
// The package neither starts nor stops programs.
package detach
