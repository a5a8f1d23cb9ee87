// Package sessiontest provides the tools for testing a session kind: an in-memory stream, a real
// broker and technician connected over loopback UDP, and Run, the conformance suite.
//
//	func TestKind(t *testing.T) { sessiontest.Run(t, sessiontest.Factory{...}) }
//
// Run plays one whole session, and then the failure cases: an invalid request, garbage from the
// technician, a technician who leaves, vanishes or never reads, and a device that stops. It checks
// the contract of session.Kind: bounded messages, a prompt return, and nothing left running.
//
// It does not check a kind's own behaviour; the kind's tests do that.
package sessiontest
