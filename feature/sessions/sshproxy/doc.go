// Package sshproxy is the far end of an ssh client's ProxyCommand.
//
//	ssh --SSH on stdio--> Serve --sessions--> this machine's node --> device
//
//	shell, exec       a shell session each
//	subsystem sftp    a files session each
//	-L, -D, -W, -J    one forward session for all
//	-R                a forward session each
//	-A                one shell session that listens on the device
//
// Serve speaks the connection protocol of RFC 4254 and authenticates nobody: it
// runs as whoever started ssh, the node checks that user on its socket, and the
// device checks the policy for each session. Never put it behind a listener.
//
// Refusals travel inside SSH, as stderr with exit status 255 or as a banner: a failed
// request has no room for a reason, and ssh discards the proxy's stderr under
// ControlPersist. The agent's socket has its own session because it outlives any one
// channel. Its folder is locked while in use, so the next agent can remove what a
// killed node left.
//
// Relay carries plain bytes to a port instead. Neither reconnects.
package sshproxy
