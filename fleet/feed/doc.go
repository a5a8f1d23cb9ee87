// Package feed reads the publishers' feeds of security advisories, and keeps an index of each on the
// controllers.
//
//	publisher or mirror ── Fetcher (leader) ──┐
//	                                          ├─ Reduce ─> parts ─> Store <──> other controllers
//	a file ── the admin's machine ────────────┘                       '──> vulnerability.Feeds
//
// Reduce recognises a file by its content: a zip of OSV records, a month of Microsoft's CVRF, CISA's KEV,
// EPSS scores, or the dates of endoflife.date. It reads a zip record by record, so its memory goes by the
// size of the index and not by that of the feed. Each release of a distribution and each month of
// Microsoft's becomes a part of its own, which is replaced by itself.
//
// A file that is empty, cut or past a limit makes no part. One that is older than the file of a held part,
// or has less than half its records, does not replace that part. A release that shrinks by half while its
// feed does not is replaced, and marked as no longer complete. An admin removes a feed by signing settings
// that say so, which also reach a controller that is down.
//
// Parts are files outside the Raft log, which controllers copy from each other through package
// changefeed. They are not signed, since they command nothing: a person signs the job that follows.
//
// The Fetcher sends nothing but GET requests for whole feeds, so no inventory leaves the mesh.
package feed
