// Package winsys reads the facts about Windows that several of the fleet's packages need: the last
// boot, processes, sessions, volumes, disks, and where private files can go. It changes none of
// them. On other systems the package is empty.
package winsys
