// Package pacer is the congestion control of terminals and desktops.
//
// A Pacer keeps a window of bytes in flight, and spreads it over the path's base round trip. Its
// signal of congestion is delay, because radio links lose packets without being full.
//
//	          the queue stays above its target
//	growing ------------------------------------> draining
//	   ^---------------------------------------------'
//	          the base round trip is measured again
//
// While it grows, the window rises faster with each round trip that meets no queue. A lasting queue
// shows that the link is busy, so the acknowledgements arrive at the link's rate. The Pacer then
// sends below that rate until its own part of the queue is gone. The delay that remains comes from
// jitter, a new route or other traffic, and becomes the new base.
//
// Loss counts only if it exceeds the path's usual loss, and either comes with a queue or returns at
// the window of the last overflow. It then puts a ceiling on the window that rises as TCP CUBIC's
// does (RFC 9438), so that TCP keeps its share.
//
// An outage halves the window. Measurements resume once its losses are repaired.
//
// The Pacer learns only how many bytes are acknowledged, and takes them to be the oldest. Lost
// packets therefore look like a little delay, which also makes it slow down behind a policer.
//
// The package reads no clock, sends nothing and retransmits nothing. It is not safe for concurrent
// use.
package pacer
