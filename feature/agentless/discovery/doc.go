// Package discovery finds the hosts in the LANs of an admin's sites, and adopts them, which means
// that it adds a source to poll each host. A sweep is one scan of a subnet by a poller.
//
//	admin's node                       controller             poller's node
//
//	Discover ── a signed draft of a subnet source ──────────> sweep ──> RecordSweep ──> file, events
//	Discover (last), Adopt ── SweepService ──> forwards ────> file
//
// Only a site's signed routes and the targets of subnet sources are swept. To sweep a site
// regularly, Schedule adds a subnet source for each of its routes.
//
// Each poller keeps the hosts that it has found in a file for each subnet. Its first complete sweep
// of a subnet causes no events. After that, the poller reports an event for each host that it has
// not seen within 90 days.
package discovery
