// Package service installs the node as a service of systemd, Windows or launchd. For
// systemd it writes the unit, and asks systemctl for the rest.
//
//	warren install --now           systemd
//	  write warren.service  ---->  enable, start  ---->  warren up
//	                                    ^                   |
//	                                    +--- READY=1 -------+  Notify
//
// The unit confines the node as far as its remote terminals allow, and its text gives the reason
// for each restriction that is omitted. Install never overwrites a unit that somebody else wrote,
// uses a package's unit as it is, and never touches the state folder. Packages ship PackageUnit,
// which has the same settings.
//
// The unit restarts the node after 2 s, without limit, unless it exits with 0 (stopped on purpose)
// or with 2, 3 or 4 (a start can never work). Verdict turns transient failures into exit code 6.
// That is done in the binary so that it also works under older units, which "warren doctor"
// reports. A panic ends with SIGABRT, since Go would exit with 2. Core files are off, since they
// would contain keys.
//
// READY=1 is sent as soon as the control socket is served, because a machine's approval can take
// days. So an active unit does not mean that the overlay is up. Notify implements sd_notify(3) with
// one datagram and no library, and does nothing if no service manager listens.
//
// On Windows, Install copies the binary to Program Files and registers it with the service control
// manager, which restarts it whenever it exits without reporting a stop. RetryStarts adds a
// scheduled task that retries a failed start. Run is the service itself: it handles the manager's
// requests, and keeps a size-limited log in the state folder. The error that ends the node also
// goes to the event log.
//
// Run reports "running" at once. It requests a restart by exiting without reporting a stop, because
// the manager can recover only from all exit codes or from none.
//
// On macOS, Install copies the binary to /Library/warren and writes a launchd daemon, whose Run
// keeps the same log. That code is built for Linux too, where it is tested with a fake launchctl.
package service
