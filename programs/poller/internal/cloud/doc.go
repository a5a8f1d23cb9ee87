// Package cloud holds what the kinds aws, vsphere and proxmox share.
//
//	scheduler ── Poll, Read, Recall, Carry ──> Account ── List, Measure, Machine ──> Provider
//	                                                                                    │
//	                                                                                  Client
//
// A Provider translates one API. The Account remembers the instances, judges their states, records
// their changes as events, and takes the steps of each order.
//
// An instance that is missing from the provider's list becomes unknown, with an event, and is
// removed after an hour. If the list is empty, removal takes a day, since a lost permission looks
// the same.
//
// Only the states that a provider lists as healthy are healthy. Any other state is a fault or a
// warning of the machine, and a state that stays unknown is a problem of the source.
//
// An order reads the machine afresh, checks that it is the machine that the job was signed for,
// sends only the commands that are needed, and waits for the result. A command is repeated only
// after the provider has refused it for coming too often. Once a resize has asked a machine to
// stop, it goes on until the machine runs again, even after its context has ended. If it cannot
// start the machine, the machine raises an alert.
//
// Connections and logins last only while a poll or an order runs.
package cloud
