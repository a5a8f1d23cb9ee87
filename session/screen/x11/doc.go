// Package x11 captures and controls the displays of X servers. It is a screen.Backend for Linux.
//
//	/tmp/.X11-unix, /proc --> finds displays and their cookies (probe.go)
//	X server <--socket--> link: limits, replies, events        (link.go)
//	        \--shared memory--> Grab: pixels                   (grab.go)
//
// A Display is one connection. The server reports repainted areas, cursor shapes and changes of
// size as events. Pixels come through shared memory if the server can attach it, and otherwise
// over the socket.
//
// Any user of this machine can run a server, so servers are untrusted: replies are limited in size,
// a malformed reply is an error and not a panic, and closing the connection ends the wait for a
// server that does not respond.
//
// A display's authorisation cookie is found through the server's command line, the environment of
// programs on the display, and this user's home. Files below another root directory are reached
// through /proc/PID/root.
//
// Shared memory has mode 0600, belongs to the server's user, and is marked for removal before the
// first grab, so a crash leaves nothing behind. A server in another IPC namespace cannot attach it,
// and the socket has a tenth of the speed.
//
// Each seat (a technician's input) and each window shown to the local user has its own connection.
// input_*.go press the keys that package keys chooses, clipboard*.go own and read the CLIPBOARD
// selection, and notice_*.go show the consent dialog and the session banner. block.go takes the
// physical keyboard and mouse away while a banner of its own is in view.
//
// The keys and buttons that seats hold down are recorded in a file. If the node is killed, a helper
// process of the same binary reads the file and releases them (input_record.go, release.go,
// RunHelper). The helper starts with the first key press, in its own namespaces if possible.
//
// The package does not start displays (see package virtual). On a Wayland desktop it only shows the
// consent dialog and the banner (xwayland.go); package wayland does the rest.
package x11
