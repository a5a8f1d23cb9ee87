// Package selftest implements `warren doctor --on DEVICE`, except for its flags and its output.
//
// It checks a terminal, a file, a script, the inventory, the screen and a search for updates, one
// after the other. Each check goes through the local node as the matching command does, so the
// policy applies and the audit log shows the check.
//
// A check passes only if the expected answer comes back. It counts as not tried if it is refused,
// or if the machine lacks something that it needs, such as a display. Any other result is a
// failure.
//
// The test writes one file on the device and removes it, even after an interruption. If the removal
// fails, the report names the file. The test creates no display, and does not ask the owner of a
// private machine for consent. A report contains no addresses and no pixels.
package selftest
