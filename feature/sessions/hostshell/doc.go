// Package hostshell is the technician's end of SSH to an adopted host.
//
// A Tunnel is a session of the verb "shell" in which a gateway connects to the host's SSH port and
// relays bytes. SSH runs through the tunnel from end to end:
//
//	CLI:     the user's own ssh --> warren proxy -------.
//	                                                    Tunnel ==> gateway --> sshd
//	console: Terminal: x/crypto/ssh, with Keys ---------'
//
// The gateway sees no password. A Terminal stores no password, and sends none before the user has
// accepted the host's key. It never accepts a changed key. A slow reader of its output makes the
// host wait.
//
// A Terminal does not reconnect, because nothing on the host keeps a terminal running.
package hostshell
