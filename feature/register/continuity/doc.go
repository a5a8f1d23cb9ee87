// Package continuity puts the continuity plan together, on a technician's machine.
//
//	the register's copy: sites, people, vendors, needs, runbooks --+
//	the secrets' copy ---------------------------------------------+--> sections and gaps --> page, text, HTML
//	controllers: customers, backups, essential jobs --> a file ----+
//
// Nobody writes the plan, and nothing in it needs a controller. What comes from controllers is read
// every few minutes and kept on disk, and the plan says how old each part is. A part that was never
// read is a gap of its own, and nothing is concluded from it.
package continuity
