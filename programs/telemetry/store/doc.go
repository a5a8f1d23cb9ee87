// Package store keeps a controller's time series in Prometheus' tsdb.
//
//	outboxes ───── Deliver ──┐          ┌── Queryable ──> PromQL
//	the roster ─── Apply ────┤          │
//	rules ──────── Appender ─┼─> tsdb ──┼── fill ───────> other controllers
//	remote write ─ Write ────┘          └── forward ────> remote storage
//
// A machine's series are stored under its NodeID alone. Name, site, customer and
// tags are attached from the roster when they are read, so a rename starts no new
// series.
//
// Every reading is committed with one sample of a hidden series, the ledger, that
// holds its sequence number. Receipts are read from the ledger, so they are
// exactly as durable as the samples. Controllers date a reading differently by a
// few milliseconds; they compare ledgers, not times, to see what one of them lacks.
//
// A poller delivers the polls of many devices without an agent, each of which owns its
// series. The poller's ledger gives only receipts. Polls are compared by their times, which
// warren_agentless_up records, because several pollers may report one device: a late poll is
// stored only in a gap, and of two pollers that take turns one is kept.
//
// A request that remote storage refuses is resent by age, oldest first, and all
// machines advance through a backlog together. A binary search for the oldest
// acceptable sample would fail, since each accepted probe puts earlier samples out of
// order.
//
// A primary remote storage holds the series and evaluates queries (Evaluate), whose selectors are
// confined to the reader's machines (confine.go). Samples still pass through the tsdb, and are deleted
// there once that storage shows them (verify.go) and no rule reads them (trim.go).
// Whatever that storage cannot or
// must not evaluate, the controller does, from its own samples and raw ones read back (readback.go).
//
// Queries over a long period read whole chunks (chunks.go), with a decoder of their own (xor.go).
//
// After a failed write the program restarts once the disk has room, because only
// opening the tsdb repairs its write-ahead log.
package store
