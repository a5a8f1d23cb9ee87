// Package holder is the process that keeps a device's terminals while its node
// restarts: how it is started, reached and ended. What it holds is the business
// of session/shell.
//
//	node --- Dial: a Unix socket in the state folder ---> holder --- PTYs
//
// The holder is this program, run again outside the service's control group. The
// first Dial that needs it starts it. It ends when it has nothing left to hold,
// at SIGTERM, and when its socket is removed: whoever deletes the socket, or the
// state folder, ends all terminals.
//
// Promises: only the node's own user is answered; each connection starts with the
// protocol's version; Send never blocks.
//
// On Windows it listens on a named pipe with a random name, and a file with that name
// stands in the socket's place. The service's holder answers SYSTEM and elevated
// administrators.
//
// It has no keys, no policy and no network, and writes no files.
package holder
