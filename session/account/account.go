package account

import "os"

// Account is an OS user that a session may run as.
type Account struct {
	Name string
	UID  uint32
	GID  uint32
	// Groups is set only if Change is.
	Groups []uint32
	Home   string
	Shell  string
	// Change means that the node must switch users to run a program as this account.
	Change bool
	// SID identifies the account on Windows, instead of the numbers above. Session is the Windows
	// session in which the user is logged in.
	SID     string
	Session uint32
}

// Command is a program to start, with everything that it inherits.
type Command struct {
	Path string
	Argv []string
	// Env is the whole environment, as NAME=value.
	Env []string
	// Files become its descriptors 0, 1, 2 and so on. Windows takes exactly three.
	Files []*os.File
	// Terminal makes Files[0] its controlling terminal (Unix).
	Terminal bool
}
