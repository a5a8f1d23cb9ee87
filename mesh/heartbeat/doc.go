// Package heartbeat tracks presence in a large mesh, where a member's connection to the
// controllers shows that it is up.
//
//	member --Attend--> Register --> Table --> the list of machines, and other watchers
//	its pool --signs of life--^       ^-- on other machines: updates from a controller
//
// A machine attends a controller by keeping an Attend stream open to it. It is online while it
// attends any controller, and for a short grace period afterwards. A machine that reaches no
// controller stays online as long as members of its gossip pool forward its signed signs of life.
// An overloaded controller reports silent machines as unknown, never as offline.
//
// Only Run, Load.Watch and Restate block, and nothing here touches the disk or the network.
package heartbeat
