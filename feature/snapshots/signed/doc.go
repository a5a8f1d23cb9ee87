// Package signed reads the documents and permits that people sign for backups, and holds the rules
// that follow from them: which machines a plan covers, which store may hold a machine's data, and
// who may ask for which work.
//
// Admins sign stores, plans and the hashes of restic's builds as documents. Technicians sign a
// permit for each backup, verification or restore that they ask for. Controllers, stores and
// backed-up machines all apply the rules of this package, each with its own trust log.
package signed
