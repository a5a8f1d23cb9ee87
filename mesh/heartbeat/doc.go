// Package heartbeat is presence in a large mesh, where a member's connection to the
// controllers tells that it is up.
//
//	member --Attend--> Register --> Table --> the roster, and those who follow
//	its pool --signs of life--^       ^-- on other machines: what a controller has sent
//
// A machine is online while it attends any controller, and for a few seconds after, in which it may connect
// again. One that reaches no controller stays online as long as members of its pool hand in
// signs of life that it has signed. A controller that is too busy to listen calls the silent
// unknown, never offline.
//
// Only Run and Restate block, and nothing here touches the disk or the network.
package heartbeat
