// Package store keeps the backups of other machines, and proves that they restore.
//
//	machine ── Begin ──> token ── restic, append only ──> Shelf: REPOSITORY/{data,index,...}
//	        ── Finish ──> ledger.json: when it arrived, and hashes of samples
//	on a schedule: check all data ──> restore samples ──> remove what has expired ──> prune
//
// The store makes each repository and its password, and is the only way to it. So it needs none of
// restic's lock files, which a killed process would leave behind: it lets a verification begin
// only while no token is out, and gives none out meanwhile.
//
// Promises: a machine reads and appends to its own repository alone, and can replace or delete
// nothing. What is kept goes by the store's clock. Nothing is removed before all data has passed
// its check.
package store
