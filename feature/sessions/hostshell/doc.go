// Package hostshell is the technician's end of SSH to an adopted host.
//
// A Tunnel is a session of the verb shell, in which a gateway connects to the host's
// SSH port and carries bytes. SSH runs through it from end to end:
//
//	verb:    the user's own ssh --> warren proxy -------.
//	                                                    Tunnel ==> gateway --> sshd
//	console: Terminal: x/crypto/ssh, with Keys ---------'
//
// Promises: the gateway sees no password. A Terminal sends none before the host's key
// has been accepted, never accepts a changed one, stores no password, and makes the
// host wait for a slow reader.
//
// It does not reconnect: nothing on the host holds a terminal.
package hostshell
