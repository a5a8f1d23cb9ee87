// Package signed reads what people sign for backups, and says what follows from it.
//
// Admins sign stores, plans and the hashes of restic as documents. Technicians sign a permit for
// each backup, verification or restore that they ask for. Controllers, stores and machines all
// decide by this package, each from its own trust log.
package signed
