// Package metrics measures a machine's use of its processors, memory, disks and network.
//
//	Sampler  a reading each minute ──> fleet.Outbox, /metrics
//	Live     a frame each second, with processes ──> a technician's live view
//
// Rates and shares of time are averages since the previous reading. A value that the system does
// not provide is left out, never reported as zero. A file system that does not answer is reported
// as unreadable, and does not block the other measurements.
//
// Processes are read only while somebody watches the live view. Their arguments and environment are
// never read. The node decides who may watch.
//
// On Linux the package reads processes and mounts without gopsutil, so that it reads only one file
// for each process, and sees the superblock's options for each mount.
package metrics
