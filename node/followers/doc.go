// Package followers streams a controller's updates to the members that follow it.
//
//	view, facts, presence --+--> technicians and relays: everything, at once
//	                        '--> Hub.Run --> the devices that a change concerns, at once
//	                             a periodic flush --> every other device: the accumulated changes
//
// A device of a large mesh names the machines that concern it. Revocations, policies, and changes
// of technicians, controllers and sites concern everybody. So a join, a rename or a new address
// wakes a few streams, however many there are.
//
// It does not decide who may follow, and members verify all that they are sent.
package followers
