// Package selftest is `warren doctor --on DEVICE` without its flags and printing.
//
// It tries a terminal, a file, a script, the inventory, the screen and a search for updates, one
// after the other. Each goes through the local node as the matching command does, so the policy
// applies and the audit log shows it.
//
// A check has passed only if the expected answer came back. It is not tried where it is refused,
// or where the machine lacks what it needs, such as a display. Anything else has failed.
//
// Promises: the one file that it writes is removed, also after an interruption, or else the report
// names it. No display is created, and the owner of a private machine is not asked. A report has
// no addresses and no pixels.
package selftest
