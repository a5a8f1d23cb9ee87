// Package continuity puts the continuity plan together, on a technician's machine.
//
//	the register's copy: sites, people, vendors, needs, runbooks --+
//	the secrets' copy ---------------------------------------------+--> sections and gaps --> page, text, HTML
//	controllers: customers, backups, essential jobs --> a file ----+
//
// The plan is computed, not written by hand, and it can be opened without a controller. The inputs
// that come from the controllers are fetched every few minutes and cached on disk. The plan says
// how old each input is. An input that was never fetched is reported as a gap, and the plan draws
// no conclusions from it.
//
// A gap is anything that the plan lacks, such as a key holder or a backup.
package continuity
