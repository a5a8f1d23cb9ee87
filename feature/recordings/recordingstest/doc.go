// Package recordingstest makes real recordings, with their batches and their notes in an audit log,
// for tests of what stores and reads them.
package recordingstest
