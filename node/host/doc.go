// Package host is the contract between the kernel and the features.
//
//	feature --- Feature: parts, routes, lanes, actions, session kinds ---> kernel
//	feature <-- Host: caller, devices, peers, documents, controllers ----- kernel
//
// A node calls a Feature in this order. Local comes at the start, when the machine may
// be in no mesh yet. Open comes once it is a member, before the tunnels run. Parts and
// then Peer and Controller come when the overlay has its addresses. No part runs, and
// no handler gets past Joined, until all that has been done for every feature.
//
// Only Open sees the Host. A feature keeps the few values that it needs, and gets
// other features in feature/all.go, through an interface of its own.
package host
