// Package store keeps a controller's time series in Prometheus' tsdb.
//
//	outboxes ───── Deliver ──┐          ┌── Queryable ──> PromQL
//	the roster ─── Apply ────┤          │
//	rules ──────── Appender ─┼─> tsdb ──┼── fill ───────> other controllers
//	remote write ─ Write ────┘          └── forward ────> remote storage
//
// Every series has an owner, whose ID is in its node label. The owner is a machine, a device
// without an agent, or a pseudo-owner for remote-written or recorded series. The owner's name,
// site, customer and tags are not stored. They are attached from the roster when a series is read,
// so a rename starts no new series. Times are in Unix milliseconds.
//
// A reading is the set of samples that a machine takes at one time. Every reading is committed with
// one sample of a hidden series, the ledger, which holds the reading's sequence number. Receipts
// are read from the ledger, so they are exactly as durable as the samples. Controllers date the
// same reading differently by a few milliseconds, so they compare ledgers, not times, to find the
// readings that one of them lacks.
//
// A poller delivers the polls of many devices without an agent, and each device owns its series.
// The poller's ledger is used only for receipts. Several pollers may report the same device, so
// polls are compared by their times, which warren_agentless_up records. A late poll is stored only
// if it fills a gap. If two pollers take turns, only one poller's polls are kept.
//
// When forwarding a backlog to remote storage, all machines advance through time together. If the
// storage refuses a request, its samples are sent again in groups by age, oldest first. A binary
// search for the oldest acceptable sample would fail, since each accepted attempt would make the
// earlier samples out of order.
//
// A primary remote storage holds the series and evaluates queries (Evaluate). The queries'
// selectors are first confined to the machines that the reader may see (confine.go). Samples still
// pass through the tsdb, and are deleted from it once the remote storage has them (verify.go) and
// no rule reads them (trim.go). If the remote storage cannot or must not evaluate a query, the
// controller evaluates it from its own samples and from raw samples that it reads back
// (readback.go).
//
// Queries over a long period read whole chunks (chunks.go), with a decoder of their own (xor.go).
//
// After a failed write the program restarts once the disk has room, because only
// opening the tsdb repairs its write-ahead log.
package store
