// Package virtual starts a display on a machine that has none: Xvfb with a light window manager, at
// the viewer's size. It outlasts its sessions by Config.Linger, so that a viewer who reloads the
// page, changes the kind of session or loses the connection finds the same programs.
//
//	Backend.Open --the machine has a display--> inner Backend
//	          \--none, and the session allows one--> Xvfb + window manager --> inner Backend
//
// The programs must be installed on the machine. If they are not, the error names the packages;
// nothing is ever installed automatically. All technicians on the display work as one local user. A
// node that runs as root must be told which, because a root desktop would give them root access.
//
// The background explains that the desktop is virtual, because an empty one looks like a fault.
//
// Guarantees: the display admits only clients with its cookie, which is in a folder private to that
// user. The display ends after that time, and with the node. It has no local user to ask or
// to notify, so a session that requires consent is refused.
package virtual
