// Package hosttest provides a member of a mesh for tests, without a real network.
//
// A World is a newly founded mesh as one of its machines sees it. Its keys, its trust log and its
// state directory are real. The controllers, gossip and the tunnels are fakes, which return the
// values that the test has set.
package hosttest
