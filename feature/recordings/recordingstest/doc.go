// Package recordingstest makes real recordings for tests of the code that stores and reads them.
// Each recording comes with its outbox entries and its notes in an audit log.
package recordingstest
