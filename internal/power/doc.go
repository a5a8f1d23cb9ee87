// Package power tells when this machine goes to sleep, and keeps it awake while it
// is in use.
//
//	         Linux (systemd-logind)            Windows
//	Changed  PrepareForSleep, with a delay     PBT_APMSUSPEND, which Fast Startup sends
//	         lock                              too; the display going off under Modern
//	                                           Standby, which sends services nothing
//	Hold     an inhibitor lock on sleep        a power request
//
// Both are best effort: on a machine without logind, or where a lock is denied,
// nothing is told or held. A hold keeps a machine from sleeping because it is idle. It
// does not overrule a closed lid or an administrator. Nothing is polled while the
// system's bus is there.
package power
