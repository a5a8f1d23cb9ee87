// Package session is the contract for people's live work on a device. It stands between the
// broker, which lets a technician in, and the kinds of session, which do the work.
//
// A technician's node signs an offer. The device's broker authorises the offer from its own Plan
// and signs an answer, and an encrypted channel opens directly between the two. Each verb, such as
// "shell", is served by one Kind. The broker hands the Kind a Stream and the Request that both
// sides signed, and the session lasts until Serve returns. Work implements the part of Serve that
// is the same for all kinds.
//
//	technician's node                          device
//	broker.Dial  -- hello, offer, answer -->   broker.Broker -- Plan.Authorise
//	     |                                          |
//	   Stream  <======== DTLS or TLS =========>   Stream --> Kind.Serve
//
// A Stream keeps messages whole and in order. Send blocks while the other side is slow, so nothing
// piles up. The end of a session can be told apart from the loss of its connection. A Plan is a
// value, and Authorise is a pure function.
//
// This package does not carry packets, sign anything or know WebRTC. Package session/broker does,
// and apart from the kinds' streams it is the only package that imports pion.
package session
