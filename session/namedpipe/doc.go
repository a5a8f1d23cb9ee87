// Package namedpipe provides a listener and connections over a Windows named pipe, in place of a
// Unix socket. The node and the process that holds terminals both listen with it.
//
// Clients on other machines are rejected. The pipe's name is never free while the listener is open.
// A client sends nothing before it has checked the pipe's owner, and a server cannot impersonate
// its client. Connections support deadlines.
//
// The package chooses neither names nor access lists, and has no code for other systems.
package namedpipe
