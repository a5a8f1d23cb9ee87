// Package login builds the environment variables of a login on this machine, as sshd and PAM do,
// for the programs that sessions start in a terminal or on a virtual desktop.
//
//	v := login.Variables{}
//	v.Set("LANG=C.UTF-8") // a default, which the machine's files override
//	v.Account("anna", "/home/anna", 1000)
//	v.Machine(login.Files())
//	command.Env = v.List()
//
// Variables are set in the same order as by Debian's sshd: the technician's, the account's,
// /etc/environment, /etc/default/locale. The device's locale therefore wins. Both sides omit
// LC_ variables that a device does not accept. A virtual desktop gets neither XDG_RUNTIME_DIR nor
// the user's bus, or its programs would open on that user's Wayland screen.
//
// The package does not read the node's own environment. Package session/pam runs PAM's modules.
package login
