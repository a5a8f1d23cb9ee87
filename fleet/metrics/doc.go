// Package metrics measures what a machine does.
//
//	Sampler  a reading each minute ──> fleet.Outbox, /metrics
//	Live     a frame each second, with processes ──> whoever watches
//
// Rates and ratios of time are means since the previous reading. What the system
// does not tell is left out, never reported as zero. A file system that does not
// answer is reported as unreadable, and holds nothing else up.
//
// Processes are read only while somebody watches, and their arguments and
// environment never. Who may watch is the node's decision.
//
// On Linux it reads processes and mounts without gopsutil: one file for each process,
// and the superblock's options for each mount.
package metrics
