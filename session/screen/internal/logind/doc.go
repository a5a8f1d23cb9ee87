// Package logind reads who is logged in from the files in which systemd-logind keeps its sessions.
//
// The files are read directly, as libsystemd's sd_session functions do. A machine without logind
// has no sessions. Only locking a screen, and asking whether it is locked, needs the system bus.
package logind
