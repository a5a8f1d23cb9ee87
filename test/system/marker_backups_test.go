//go:build linux

package system

import (
	"os"
	"path/filepath"
)

// fillBackups gives zebra a store and a plan, and both customers backups in the provider's store
// under one plan. The files of zebra's backups have the marker in their names.
func (p *provider) fillBackups() {
	for _, name := range []string{"zebra-files/zebra-ledger.txt", "common/notes.txt"} {
		if err := os.MkdirAll(filepath.Join(p.dir, filepath.Dir(name)), 0o700); err != nil {
			p.t.Fatal(err)
		}
		p.file(name, "text")
	}
	theirs, common := filepath.Join(p.dir, "zebra-files"), filepath.Join(p.dir, "common")
	p.hq.must("snapshots", "stores", "add", "zebra-store", "--on", "zebra-gw", "--dir", filepath.Join(p.dir, "zebra-store"))
	agree(p.t, p.hq, p.join(p.hq, "vault"))
	p.hq.must("snapshots", "stores", "add", "shared", "--on", "vault", "--dir", filepath.Join(p.dir, "shared-store"))
	for _, plan := range [][]string{
		{"zebra-plan", "zebra-srv", "--store", "zebra-store", "--path", theirs, "--max-age", "1s"},
		{"ledgers", "zebra-srv", "--store", "shared", "--path", theirs},
		{"common", "zebra-srv", "acme-srv", "--store", "shared", "--path", common},
	} {
		p.hq.must(append([]string{"snapshots", "plans", "add", "--every", leapDays}, plan...)...)
	}
	p.hq.prints("zebra-srv acme-srv", "snapshots", "plans")
	p.hq.must("snapshots", "take", "zebra-srv", "acme-srv")
	p.hq.prints("zebra-ledger.txt", "snapshots", "files", "zebra-srv", theirs, "--plan", "ledgers")
	p.hq.prints("The backup zebra-plan of zebra-srv is overdue", "alerts")

	p.words.byName["plan"] = []string{"common", "ledgers", "zebr-plan"}
	p.words.byName["store"] = []string{"shared", "zebr-store"}
	p.words.byName["kind"] = append(p.words.byName["kind"], "backup-plan", "backup-store")
}

// backupCommands need requests that a sweep cannot make.
var backupCommands = []string{
	"snapshots", "snapshots --all --json", "snapshots stores", "snapshots plans", "snapshots files acme-srv", "snapshots files acme-srv --times",
	"snapshots verify acme-srv", "snapshots restore acme-srv --to acme-gw:/restored --dry-run", "continuity drill",
	"__complete snapshots files ", "__complete snapshots take --plan ", "__complete snapshots plans set ", "__complete snapshots stores set ",
}
