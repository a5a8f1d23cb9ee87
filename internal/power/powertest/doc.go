// Package powertest is a fake systemd-logind and systemd-hostnamed on a private
// dbus-daemon, for tests on Linux. It hands out inhibitor locks and announces sleep as
// logind does, and suspends nothing.
package powertest
