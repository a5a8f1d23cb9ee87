// Package service installs the node as a service of systemd, Windows or launchd. For
// systemd it writes the unit, and asks systemctl for the rest.
//
//	warren install --now           systemd
//	  write warren.service  ---->  enable, start  ---->  warren up
//	                                    ^                   |
//	                                    +--- READY=1 -------+  Notify
//
// The unit confines the node as far as the terminals it opens for others
// allow; Unit says the reason for each thing left open. A unit of another hand
// is never overwritten, that of a package is used as it is, and the state
// folder is never touched. Packages carry PackageUnit: the same text.
//
// The unit restarts the node after 2 s, without limit, unless it exits with 0 (stopped
// on purpose) or with 2, 3 or 4 (a start can never work). Verdict turns causes that
// may pass into 6; it is in the program so that it also holds under older units, which
// doctor reports. A panic ends by SIGABRT, since Go would exit with 2. Core files are
// off, since they would hold keys.
//
// READY=1 is sent once the socket serves, because approval can take days. So an active
// unit does not mean that the overlay is up.
//
// Notify speaks sd_notify(3): one datagram, no library. It does nothing where
// no service manager listens.
//
// On Windows, Install copies the program to Program Files and registers it with
// the service control manager, which starts it again whenever it ends without
// saying so. RetryStarts adds a scheduled task for a start that fails. Run is the
// service's side: it takes the manager's requests, and keeps a bounded log in the
// state folder. What ends the node goes to the event log too.
//
// Run reports "running" at once, and asks for a restart by exiting unannounced,
// because the manager can recover only from all exit codes or from none.
//
// On macOS, Install copies the program to /Library/warren and writes a launchd daemon,
// whose Run keeps the same log. That code is built for Linux too, where it is tested
// with a fake launchctl.
package service
