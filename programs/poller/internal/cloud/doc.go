// Package cloud holds the code that the kinds aws, vsphere and proxmox share.
//
//	scheduler ── Poll, Read, Recall, Carry ──> Account ── List, Measure, Machine ──> Provider
//	                                                                                    │
//	                                                                                  Client
//
// A Provider translates one API. An instance is one of its virtual machines. The Account remembers
// the instances, judges their states, records their changes as events, and carries out the steps of
// each order.
//
// An instance that is missing from the provider's list gets the state unknown and an event, and is
// removed after an hour. If the whole list is empty, removal takes a day, since a lost permission
// also yields an empty list.
//
// A state counts as healthy only if the Provider knows it to be healthy. Any other state is
// reported as a fault or a warning of the machine. A state that stays unknown is reported as a
// problem of the source.
//
// An order reads the machine afresh, checks that it is the machine that the job was signed for,
// sends only the commands that are needed, and waits for the result. A command is repeated only if
// the provider has refused it because of throttling. Once a resize has asked a machine to stop, the
// resize goes on until the machine runs again, even after its context has ended. If the resize
// cannot start the machine, the machine raises an alert.
//
// Connections and logins last only while a poll or an order runs.
package cloud
