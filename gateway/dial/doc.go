// Package dial connects to a gateway's LANs and to the internet through the system's ordinary
// sockets, so that a gateway without root or a kernel interface can forward.
//
// A Dialer takes addresses as members dial them, translates virtual addresses to real ones, and
// refuses any address that is not in its Plan. It knows nothing of the policy, because the tunnel's
// packet rules have been applied before.
//
// Ping and AnswersTCP check whether a host is up, without a Plan.
package dial
