// Package policy decides who may do what on which machine.
//
// A policy is a HuJSON text (JSON with comments and trailing commas) of
// groups, tags, grants and tests. Grants only ever allow; what no grant allows
// is denied, so their order means nothing.
//
//	text -> Parse -> Policy -> Compile(Directory) -> Compiled
//	                   |                               |- Verb, IP: a Decision with its reason
//	                   |- Warnings: names that          |- Sessions, Packets: what one machine enforces
//	                   |  nobody has                    `- Peers: the machines it may have tunnels to
//	                   `- Check: its own tests
//
// A grant has two halves. "verbs" lists what technicians may do on machines through sessions, as
// the OS users in "users". "ip" lists the packets that machines may send to each other; a
// technician stands for their node there. In a grant that has both, "ip" also limits the verb
// forward to its ports. A grant has these keys:
//
//	src    technician | group:NAME | role:admin | tag:NAME | customer:CODE | site:NAME |
//	       device | route | host | *
//	dst    device | route | host | exit | tag:NAME | customer:CODE | site:NAME |
//	       role:controller|gateway|device|technician | *
//	verbs  shell view control files forward run ping | *
//	users  OS user names; "*" is any but root and Windows' service accounts;
//	       without "users" it is ["*"]
//	consent    true: the person at the machine is asked before view and control
//	clipboard  both (the default) | in | out | none: copies while control is used
//	record     true | "required": shell, view and control are recorded
//	ip     * | icmp | tcp:22 | udp:53 | tcp:8000-8100 | tcp:*
//	register   read | write: the rows of the customers in dst; * includes the provider's own
//	within     "each" | [CODE ...]: holds for each customer separately, both ends inside
//	across     true: packets may pass between customers
//	from, until  a date (00:00 UTC) or RFC 3339, judged by Directory.Clock
//
// Four rules override any policy. The mesh's own ports are always open. Controllers are peers of
// every machine, or no machine would receive updates of its View. On a machine that its user
// owns (BYOD), the user is asked before view and control, every other verb except ping is denied,
// and only a grant that names the machine opens its ports. And only a grant that names a machine
// leads somebody who is no admin to the keys of others on it (see Keys).
//
// The routes, hosts and exits of sites are resources: names and tags select them, "*" and roles do
// not. Resources and stock WireGuard clients are never peers. Their gateways are peers in their
// place and enforce the policy for them, but gain no right by that.
//
// The key "customers" makes customers boundaries for packets. Compile splits a grant that
// "within" or a boundary cuts into parts, in each of which all sources reach all destinations,
// so that plans and comparisons need not know of customers.
//
// Names, tags, sites and customers also select the sources that are polled for agentless devices.
// Any verb except ping lets a technician read those devices.
//
// Rights add up: unattended control by one grant and the clipboard by another give
// both. Of "record", the strictest grant counts.
// Compile resolves each selector once, into a bit set over the Directory.
//
// Guarantees: Parse is bounded in size and depth, and reports the line and column of each mistake.
// A Policy and a Compiled are immutable and may be shared. The same text and Directory lead to the
// same decisions everywhere. The package reads no clock and does no I/O. The trust log, not the
// policy, decides who is a member (see Members) and who may change the policy.
package policy
