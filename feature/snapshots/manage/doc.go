// Package manage is the technician's side of backups: the local API behind the commands and the page.
//
// It gets the state of backups from a controller. An admin's machine holds all plans, so there it
// asks the stores and machines themselves if no controller answers. For each piece of work it signs a
// permit, which the store and the machine check. No right is granted in this package.
package manage
