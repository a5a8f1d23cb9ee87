// Package manage is the technician's side of backups: the local API behind the commands and the
// console.
//
// It gets the state of backups from a controller, as rows. A row is the state of one plan on one
// machine; a retired row has backups that no plan continues. An admin's machine holds all plans, so
// if no controller answers, it asks the stores and machines directly.
//
// For each piece of work the package signs a permit, which the store and the machine check. The
// package itself grants no rights.
package manage
