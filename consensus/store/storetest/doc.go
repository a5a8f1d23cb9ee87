// Package storetest is an in-memory network for tests of the Raft store. Its nodes dial each other
// by NodeID, and can be cut off, muted or slowed down.
package storetest
