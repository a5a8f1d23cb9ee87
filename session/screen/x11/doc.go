// Package x11 is the displays of X servers: package screen's Backend for Linux.
//
//	/tmp/.X11-unix, /proc --> finds displays and their keys (probe.go)
//	X server <--socket--> link: bounds, replies, events    (link.go)
//	        \--shared memory--> Grab: pixels               (grab.go)
//
// A Display is one connection. Damage, the pointer's shape and changes of size
// are told by the server; pixels come by shared memory where the server can
// reach it, else over the socket.
//
// The server may be anybody's on this machine, so what it says is foreign:
// replies are bounded, a reply out of shape is an error and not a panic, and a
// server that does not answer ends with the connection's Close.
//
// A display's key is looked for in the server's command line, in the environment of
// programs on the display, and in this user's home; below another root, through
// /proc/PID/root.
//
// Shared memory has mode 0600, belongs to the server's user, and is marked for removal
// before the first grab, so a crash leaves nothing. A server in another IPC namespace
// cannot attach it, and the socket has a tenth of the speed.
//
// A Seat and what speaks to the person at the display have connections of
// their own: input_*.go press keys as package keys says, clipboard*.go own and
// read the CLIPBOARD selection, notice_*.go show the question and the notice.
//
// The keys and buttons that seats hold down are noted in a file. If the node is
// killed, a helper process, which is this program started once more, reads it and
// releases them (holding.go, release.go, RunHelper). It starts with the first key, and
// has namespaces of its own where possible.
//
// It does not start displays (see package virtual). On a Wayland desktop it only shows the
// question and the notice (xwayland.go); package wayland does the rest.
package x11
