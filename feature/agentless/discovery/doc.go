// Package discovery tells admins what the LANs of their sites hold, and makes sources of it.
//
//	admin's node                       controller             poller's node
//
//	Discover ── a signed draft of a subnet source ──────────> sweep ──> Swept ──> file, events
//	Discover (last), Adopt ── SweepService ──> passes on ───> file
//
// Only a site's signed routes and the targets of subnet sources are swept. A schedule is a subnet
// source for each route.
//
// Each poller keeps the hosts that it has found in a file for each subnet. Its first complete
// sweep of a subnet announces nothing. After that, finding a host that the poller has not seen for
// 90 days makes an event of that poller.
package discovery
