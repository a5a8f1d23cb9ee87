// Package host is the contract between the node's core and its features.
//
//	feature --- Feature: parts, routes, lanes, actions, session kinds ---> core
//	feature <-- Host: caller, devices, peers, documents, controllers ----- core
//
// A node calls a Feature's functions in this order. Local is called at startup, when the machine
// may be in no mesh yet. Open is called once the machine is a member, before the tunnels run.
// Parts, and then Peer and Controller, are called when the overlay has its addresses. No part runs,
// and Local.Joined refuses every handler, until this has been done for every feature.
//
// Only Open sees the Host. A feature keeps the few values that it needs. To use another feature, it
// declares an interface, which feature/all.go fills.
package host
