// Package store keeps the backups of other machines, and proves that they restore.
//
//	machine ── Begin ──> token ── restic, append only ──> backend: REPOSITORY/{data,index,...}
//	        ── Finish ──> ledger.json: when it arrived, and hashes of samples
//	on a schedule: check all data ──> restore samples ──> remove what has expired ──> prune
//
// A store has one restic repository for each machine. A run is one backup by one plan, and consists
// of one or more of restic's snapshots. The ledger, which lies beside restic's files, lists a
// repository's runs and verifications. A holding sums up one plan's runs for the controllers.
//
// The store creates each repository and its password, and all access to a repository goes through
// the store. So the store needs none of restic's lock files, which a killed process would leave
// behind. Instead, a verification begins only while no machine has a token for the repository, and
// no token is issued until the verification ends.
//
// The package promises three things. A machine reads and appends to its own repository alone, and
// can replace or delete nothing. Retention goes by the store's clock. No backup is removed before
// all data in the repository has passed restic's check.
package store
