// Package logind reads who is logged in from the files in which systemd-logind keeps its sessions.
//
// The files are read directly, as libsystemd's sd_session functions do, so no connection to the
// system bus is needed. A machine without logind has no sessions.
package logind
