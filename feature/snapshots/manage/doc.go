// Package manage is the technician's side of backups: the local API behind the commands and the page.
//
// It reads how backups stand from a controller. On an admin's machine, which holds all plans, it
// asks the stores and machines themselves when none answers. For each piece of work it signs a
// permit, which the store and the machine check: nothing here grants anything.
package manage
