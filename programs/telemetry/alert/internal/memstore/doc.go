// Package memstore keeps a few series in memory for PromQL, so that a unit test
// of rules needs no database on disk.
//
// It has no index and no transactions, and holds floats only.
package memstore
