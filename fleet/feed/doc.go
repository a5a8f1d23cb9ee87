// Package feed reads published feeds of security advisories, and keeps an index of each feed on the
// controllers.
//
//	publisher or mirror ── Fetcher (leader) ──┐
//	                                          ├─ Reduce ─> parts ─> Store <──> other controllers
//	a file ── the admin's machine ────────────┘                       '──> vulnerability.Feeds
//
// Reduce turns a feed's file into compact indexes, called parts. Each release of a distribution and
// each month of Microsoft's feed is a part of its own, which is replaced independently of the
// others. Any other feed is a single part.
//
// Reduce recognises a file by its content: a zip of OSV records, a month of Microsoft's CVRF,
// CISA's KEV, EPSS scores, or the dates of endoflife.date. It reads a zip record by record, so the
// memory that it needs depends on the size of the index, not of the feed.
//
// A file that is empty, is truncated or exceeds a limit yields no part. A new part does not replace
// the stored one if its file is older, or has less than half as many records. If a release shrinks
// by half but its whole feed does not, the part is replaced and marked as incomplete. An admin
// removes a feed by signing settings that say so, and these settings also reach a controller that
// was down.
//
// Parts are files outside the Raft log, which controllers copy from each other through package
// changefeed. Parts are not signed, since they cause no action by themselves: a person signs the
// job that fixes a vulnerability.
//
// The Fetcher sends nothing but GET requests for whole feeds, so no inventory leaves the mesh.
package feed
