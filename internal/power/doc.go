// Package power reports when this machine goes to sleep (Config.Changed), and keeps it awake while
// it is in use (Monitor.Hold). It uses these mechanisms:
//
//	         Linux (systemd-logind)          Windows
//	Changed  the signal PrepareForSleep,     PBT_APMSUSPEND, which Fast Startup sends too.
//	         with a lock that delays sleep   Modern Standby sends services no event, so
//	                                         there the display going off counts instead.
//	Hold     an inhibitor lock on sleep      a power request
//
// Both are best effort: on a machine without logind, or if a lock is denied, sleep is neither
// reported nor prevented. A hold only keeps a machine from sleeping because it is idle. It does not
// overrule a closed lid or an administrator. The package polls nothing while it is connected to the
// system bus.
package power
