// Package login puts together what a login of this machine finds in its
// environment, as sshd and PAM do, for the programs that sessions start: in a
// terminal, and on a virtual desktop.
//
//	v := login.Variables{}
//	v.Set("LANG=C.UTF-8") // until the machine says otherwise
//	v.Account("anna", "/home/anna", 1000)
//	v.Machine(login.Files())
//	command.Env = v.List()
//
// The order is that of Debian's sshd: the technician's variables, the account's,
// /etc/environment, /etc/default/locale. So the device's locale wins. Both sides omit
// LC_ variables that a device does not accept, since older devices would refuse the
// session. A virtual desktop gets neither XDG_RUNTIME_DIR nor the user's bus, or its
// programs would open on that user's Wayland screen.
//
// It reads nothing of the node's own environment. PAM's modules are run by
// session/pam.
package login
