// Package policy says who may do what on which machine.
//
// A policy is a HuJSON text (JSON with comments and trailing commas) of
// groups, tags, grants and tests. Grants only ever allow; what no grant allows
// is denied, so their order means nothing.
//
//	text -> Parse -> Policy -> Compile(Directory) -> Compiled
//	                   |                               |- Verb, IP: a Decision with its reason
//	                   |- Warnings: names that          |- Sessions, Packets: what one machine enforces
//	                   |  nobody has                    `- Peers: whom it may meet at all
//	                   `- Check: its own tests
//
// A grant has two halves. "verbs" are what technicians may do on machines
// through sessions, as the OS users in "users". "ip" is which packets machines
// may send to each other; a technician stands for their node there. In a
// grant that has both, "ip" also limits the verb forward to its ports. Words:
//
//	src    technician | group:NAME | role:admin | tag:NAME | customer:CODE | site:NAME |
//	       device | route | host | *
//	dst    device | route | host | exit | tag:NAME | customer:CODE | site:NAME |
//	       role:controller|gateway|device|technician | *
//	verbs  shell view control files forward run ping | *
//	users  OS user names; "*" is any but root and Windows' service accounts;
//	       without "users" it is ["*"]
//	consent    true: whoever is at the machine is asked before view and control
//	clipboard  both (the default) | in | out | none: copies while control is used
//	record     true | "required": shell, view and control are recorded
//	ip     * | icmp | tcp:22 | udp:53 | tcp:8000-8100 | tcp:*
//	register   read | write: the rows of the customers in dst; * includes the provider's own
//	within     "each" | [CODE ...]: holds for each customer separately, both ends inside
//	across     true: packets may pass between customers
//	from, until  a date (00:00 UTC) or RFC 3339, judged by Directory.Clock
//
// Three things stand above the text. The ports of the mesh itself are always
// open and no policy speaks of them. Controllers and everyone else may always
// meet, or no View would arrive. And on a machine its user owns (BYOD) the user
// is asked before view and control, whatever a grant says, and every other verb
// but ping is denied.
//
// The routes, hosts and exits of sites are resources: names and tags select them,
// "*" and roles do not. They and stock WireGuard clients are never peers. Their
// gateways meet in their place, enforce for them, and gain no right by that.
//
// The key "customers" makes customers boundaries for packets. Compile splits a grant that
// "within" or a boundary cuts into parts, in each of which all sources reach all destinations,
// so that plans and comparisons need not know of customers.
//
// Names, tags, sites and customers also select sources.
// Any verb but ping lets a technician read their devices.
//
// Rights add up: unattended control by one grant and the clipboard by another give
// both. Of "record", the strictest grant counts.
// Compile resolves each selector once, into a bit set over the Directory.
//
// Promises: Parse is bounded in size and depth and points at line and column
// of each mistake; a Policy and a Compiled are immutable and may be shared;
// the same text and Directory give the same answers everywhere. The package
// reads no clock and does no I/O. It does not decide who is a member (see
// Members) nor who may change the policy, which the trust log does.
package policy
