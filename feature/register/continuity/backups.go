package continuity

import (
	"cmp"
	"slices"
	"strings"
	"time"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/feature/register/book"
	"warren/mesh/identity"
)

// drillsLast is how long a drill counts.
const drillsLast = 366 * 24 * time.Hour

// backups says where those of the customer are, and of the provider's machines that their recovery needs.
func (c *chapter) backups() {
	add := c.section("backups", c.T("Backups", "Datensicherungen"),
		column{"machine", "Machine", "Gerät"}, column{"plan", "Plan", "Plan"}, column{"where", "Where", "Wo"}, column{"state", "State", "Zustand"},
		column{"last_backup", "Last backup", "Letzte Sicherung"}, column{"last_verified", "Last verified restore", "Letzte geprüfte Wiederherstellung"})
	needed, saved := map[*book.Row]bool{}, map[*book.Row][]*snapshotv1.Row{}
	for _, s := range c.steps {
		needed[s.row] = true
	}
	for _, b := range c.kept.GetBackups().GetRows() {
		r := c.book.OfDevice(b.GetNode())
		if needed[r] || identity.CustomerCode(b.GetCustomer()) == c.customer && c.covers(b.GetSite()) {
			saved[r] = append(saved[r], b)
			add(b.GetDevice(), remark(b.GetPlan(), strings.Join(b.GetPaths(), ", ")), c.storeAt(b.GetStore(), remark(b.GetStoreDevice(), b.GetStoreSite()), b.GetLocation()),
				c.stateWord(c.stateOf(b)), c.backupTime(b, b.GetLastBackup()), c.backupTime(b, b.GetLastVerified()))
		}
	}
	for _, r := range c.rows[book.Components] {
		if elsewhere := r.Get("backup"); elsewhere != "" && c.atSite(r) {
			add(r.Name(), "", elsewhere, c.T("not checked by warren", "nicht von warren geprüft"), "", "")
		}
	}
	for _, s := range c.steps {
		r := s.row
		member := r.Facts.GetDevice() != "" && !r.Facts.GetPrivate() && slices.Contains([]string{"device", "gateway", "controller"}, r.Facts.GetRole())
		if c.critical[r] && (member || r.Kind() == "server") && c.known(backupsPart) && (c.scope.Only || r.Customer == c.customer) {
			c.judgeBackups(r, saved[r])
		}
	}
}

func (c *chapter) storeAt(store, machine, location string) string {
	if machine != "" {
		store = c.T("%s on %s", "%s auf %s", store, machine)
	}
	return join(": ", store, location)
}

// backupTime formats one of a row's times. A missing one is unknown while the store has not reported.
func (c *chapter) backupTime(b *snapshotv1.Row, ms int64) string {
	if ms == 0 && b.GetUnreported() {
		return c.stateWord("unknown")
	}
	return c.time(ms)
}

// stateOf lets no backup stay good in a copy that has grown old.
func (c *chapter) stateOf(b *snapshotv1.Row) string {
	if b.GetState() == "ok" && b.GetDue() != 0 && b.GetDue() < c.now.UnixMilli() {
		return "unknown"
	}
	return b.GetState()
}

func (c *chapter) stateWord(state string) string {
	german := map[string]string{
		"ok": "in Ordnung", "unverified": "ungeprüft", "partial": "unvollständig", "failed": "fehlgeschlagen", "overdue": "überfällig", "never": "noch nie", "unknown": "unbekannt",
	}
	return c.T("%[1]s", "%[2]s", state, cmp.Or(german[state], state))
}

// judgeBackups names the gaps of a critical machine.
func (c *chapter) judgeBackups(r *book.Row, all []*snapshotv1.Row) {
	elsewhere := r.Get("backup") != ""
	if len(all) == 0 && !elsewhere {
		text := c.T("The critical server %s has no backup.", "Der kritische Server %s hat keine Datensicherung.", r.Name())
		if !c.admin {
			text = c.T("The critical server %s has no backup that you may see.", "Der kritische Server %s hat keine Datensicherung, die Sie sehen dürfen.", r.Name())
		}
		c.gap("no_backup", "", r, text, c.T("Add it to a backup plan, or enter its other backup in the register.", "Nehmen Sie ihn in einen Sicherungsplan auf, oder tragen Sie seine andere Sicherung im Register ein."))
	}
	for _, b := range all {
		if state := c.stateOf(b); state != "ok" {
			remedy := c.T("Look at its backups, and verify them.", "Sehen Sie sich die Sicherungen an, und prüfen Sie sie.")
			if b.GetReason() != "" {
				remedy = c.T("Fix the cause, then take a backup and verify it.", "Beheben Sie die Ursache, sichern Sie dann, und prüfen Sie die Sicherung.")
			}
			c.gap("bad_backup", "", r, c.T("The backup %s of the critical server %s is not known to restore: %s.",
				"Die Sicherung %s des kritischen Servers %s ist nicht nachweislich wiederherstellbar: %s.", b.GetPlan(), r.Name(), remark(c.stateWord(state), b.GetReason())), remedy)
		}
		if b.GetShrunkFrom() != 0 {
			c.gap("shrunk_backup", "", r, c.T("The backup %s of the critical server %s is suddenly less than half its earlier size.",
				"Die Sicherung %s des kritischen Servers %s ist plötzlich weniger als halb so groß.", b.GetPlan(), r.Name()),
				c.T("Find out whether data was lost, while the earlier backups are still kept.", "Klären Sie, ob Daten verloren gegangen sind, solange es die früheren Sicherungen noch gibt."))
		}
		// A bucket is away from its member. Of machines without a site, that is not known.
		away := b.GetStoreNode() != b.GetNode() && (b.GetSite() == "" || b.GetSite() != b.GetStoreSite())
		elsewhere = elsewhere || away || strings.Contains(b.GetLocation(), "://")
	}
	if len(all) > 0 && !elsewhere {
		c.gap("backup_on_site", "", r, c.T("All backups of the critical server %s are where the server is.", "Alle Sicherungen des kritischen Servers %s liegen am selben Ort wie er.", r.Name()),
			c.T("Add a plan with a store at another site.", "Legen Sie einen Plan mit einem Speicher an einem anderen Standort an."))
	}
}

// controllers says where the controllers' own backups are, and when one was last opened.
func (c *chapter) controllers() {
	add := c.section("controllers", c.T("Backups of the controllers", "Sicherungen der Controller"), column{"where", "Where", "Wo"}, column{"file", "File", "Datei"}, column{"time", "Made", "Erstellt"})
	copies, drill := c.kept.GetBackups().GetControllerCopies(), c.kept.GetBackups().GetLastDrill()
	for _, b := range copies {
		add(c.storeAt(b.GetStore(), b.GetStoreDevice(), b.GetLocation()), b.GetFile(), c.time(b.GetTime()))
	}
	add = c.section("drill", c.T("Last drill", "Letzte Übung"),
		column{"time", "When", "Wann"}, column{"technician", "Who", "Wer"}, column{"store", "Store", "Speicher"}, column{"made", "Backup of", "Sicherung vom"})
	if drill != nil {
		add(c.time(drill.GetTime()), drill.GetTechnician(), drill.GetStore(), c.time(drill.GetMade()))
	}
	if !c.known(backupsPart) {
		return
	}
	if len(copies) == 0 && c.admin {
		c.gap("no_controller_backup", "", nil, c.T("No store has a backup of the controllers.", "Kein Speicher hat eine Sicherung der Controller."),
			c.T("Add a store for backups.", "Legen Sie einen Speicher für Sicherungen an."))
	}
	remedy := c.T("Have an admin run warren continuity drill.", "Lassen Sie einen Admin warren continuity drill ausführen.")
	if drill == nil {
		c.gap("no_drill", "", nil, c.T("No drill has shown that a backup of the controllers opens.", "Keine Übung hat gezeigt, dass sich eine Sicherung der Controller öffnen lässt."), remedy)
	} else if c.now.Sub(time.UnixMilli(drill.GetTime())) > drillsLast {
		c.gap("old_drill", "", nil, c.T("The last drill was over a year ago.", "Die letzte Übung liegt über ein Jahr zurück."), remedy)
	}
}
