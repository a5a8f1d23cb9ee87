// Package hosttest gives tests a member without a network below it.
//
// A World is a founded mesh as one of its machines sees it. Its keys, its trust log and
// its state folder are real. The controllers, gossip and the tunnels are fakes, which
// answer what the test has set.
package hosttest
