// Package storetest gives tests a register that needs no network. The signatures, the rules and the
// copy on disk are real. One fake controller in memory stands in for the cluster.
package storetest
