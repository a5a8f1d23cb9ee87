// Package dial reaches what a gateway serves by the system's ordinary sockets, so
// that a gateway without root or a kernel interface can forward.
//
// A Dialer takes addresses as members dial them, translates virtual ones, and
// refuses what its Plan does not hold. It knows nothing of the policy: the tunnel's
// packet rules come before it.
//
// Ping and AnswersTCP check whether a host is up, without a Plan.
package dial
