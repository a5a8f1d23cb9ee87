// Package sshproxy is the SSH server that an ssh client runs as its ProxyCommand. It translates SSH
// channels into warren sessions.
//
//	ssh --SSH on stdio--> Serve --sessions--> this machine's node --> device
//
//	shell, exec       a shell session each
//	subsystem sftp    a files session each
//	-L, -D, -W, -J    one forward session for all
//	-R                a forward session each
//	-A                one shell session that listens on the device
//
// Serve speaks the connection protocol of RFC 4254 and authenticates nobody. It runs as the user
// who started ssh, the node checks that user on its socket, and the device checks the policy for
// each session. Never put Serve behind a listener.
//
// A refusal is sent inside SSH, either as stderr with exit status 255 or as a banner. The reasons
// are that SSH's reply to a failed request has no room for a text, and that ssh discards the
// proxy's own stderr under ControlPersist.
//
// The socket of a forwarded agent has its own session, because it outlives any single channel. The
// socket's folder is locked while in use, so the next agent can tell and remove the folders that a
// killed node left behind.
//
// Relay is an alternative to Serve that carries plain bytes to a port. Neither of them reconnects.
package sshproxy
