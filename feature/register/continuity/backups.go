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

const (
	// maxDrillAge is how long a drill counts as recent.
	maxDrillAge = 366 * 24 * time.Hour
	// maxControllerBackupAge is how long a daily backup of the controllers counts as recent.
	maxControllerBackupAge = 48 * time.Hour
)

// writeBackups lists where the customer's backups are. It includes the backups of the provider's
// machines that the customer's recovery needs. It also adds the gaps in the backups of critical
// machines.
func (c *chapter) writeBackups() {
	addLine := c.addSection("backups", c.T("Backups", "Datensicherungen"),
		column{"machine", "Machine", "Gerät"}, column{"plan", "Plan", "Plan"}, column{"where", "Where", "Wo"}, column{"state", "State", "Zustand"},
		column{"last_backup", "Last backup", "Letzte Sicherung"}, column{"last_verified", "Last verified restore", "Letzte geprüfte Wiederherstellung"})

	inRecovery := map[*book.Row]bool{}
	backupsOf := map[*book.Row][]*snapshotv1.Row{}
	for _, s := range c.steps {
		inRecovery[s.row] = true
	}

	// List the backups that warren makes.
	for _, backup := range c.cached.GetBackups().GetRows() {
		r := c.book.ComponentOfDevice(backup.GetNode())
		if inRecovery[r] || identity.CustomerCode(backup.GetCustomer()) == c.customer && c.coversSite(backup.GetSite()) {
			backupsOf[r] = append(backupsOf[r], backup)
			addLine(backup.GetDevice(), withRemarks(backup.GetPlan(), strings.Join(backup.GetPaths(), ", ")), c.describeStore(backup.GetStore(), withRemarks(backup.GetStoreDevice(), backup.GetStoreSite()), backup.GetLocation()),
				c.translateState(c.backupState(backup)), c.formatBackupTime(backup, backup.GetLastBackup()), c.formatBackupTime(backup, backup.GetLastVerified()))
			c.addShrunkGap(r, backup)
		}
	}

	// List the backups that the register says are made by other means.
	for _, r := range c.rows[book.Components] {
		if elsewhere := r.Get("backup"); elsewhere != "" && c.isAtSite(r) {
			addLine(r.Name(), "", elsewhere, c.T("not checked by warren", "nicht von warren geprüft"), "", "")
		}
	}

	// Check the backups of each critical server or managed member. In a plan for several customers,
	// only the chapter of the machine's own customer gets the gaps.
	for _, s := range c.steps {
		r := s.row
		isManagedMember := r.Facts.GetDevice() != "" && !r.Facts.GetPrivate() && slices.Contains([]string{"device", "gateway", "controller"}, r.Facts.GetRole())
		needsBackup := c.critical[r] && (isManagedMember || r.Kind() == "server")
		if needsBackup && c.wasRead(backupsPart) && (c.scope.OneCustomer || r.Customer == c.customer) {
			c.addBackupGaps(r, backupsOf[r])
		}
	}
}

// addShrunkGap adds a gap if a backup has shrunk. If the plan covers several customers, only the
// chapter of the backup's own customer gets the gap. r is the row of the backed-up machine, or nil.
func (c *chapter) addShrunkGap(r *book.Row, backup *snapshotv1.Row) {
	belongsInChapter := c.scope.OneCustomer || identity.CustomerCode(backup.GetCustomer()) == c.customer
	if backup.GetShrunkFrom() == 0 || !belongsInChapter {
		return
	}
	c.addGap("shrunk_backup", backup.GetDevice(), r, c.T("The backup %s of %s is suddenly less than half its earlier size.",
		"Die Sicherung %s von %s ist plötzlich weniger als halb so groß.", backup.GetPlan(), backup.GetDevice()),
		c.T("Find out whether data was lost. Restore it, or accept the new size.", "Klären Sie, ob Daten verloren gegangen sind. Stellen Sie sie wieder her, oder akzeptieren Sie die neue Größe."))
}

// describeStore returns the text that says where a backup store is. machine and location may be
// empty.
func (c *chapter) describeStore(store, machine, location string) string {
	if machine != "" {
		store = c.T("%s on %s", "%s auf %s", store, machine)
	}
	return joinNonEmpty(": ", store, location)
}

// formatBackupTime formats one of a backup's times. A missing time is shown as unknown if the store
// has not reported its contents.
func (c *chapter) formatBackupTime(b *snapshotv1.Row, unixMillis int64) string {
	if unixMillis == 0 && b.GetUnreported() {
		return c.translateState("unknown")
	}
	return c.formatTime(unixMillis)
}

// backupState returns a backup's state. A good state becomes "unknown" once the next backup is due,
// so that an outdated cache does not show the backup as good.
func (c *chapter) backupState(b *snapshotv1.Row) string {
	isGood := b.GetState() == "ok" || b.GetState() == "slow"
	switch {
	case isGood && b.GetShrunkFrom() != 0:
		// A cache that an older version of warren wrote shows a shrunk backup as good.
		return "shrunk"
	case isGood && b.GetDue() != 0 && b.GetDue() < c.now.UnixMilli():
		return "unknown"
	}
	return b.GetState()
}

// translateState returns a backup's state in the plan's language.
func (c *chapter) translateState(state string) string {
	german := map[string]string{
		"ok": "in Ordnung", "unverified": "ungeprüft", "partial": "unvollständig", "failed": "fehlgeschlagen", "overdue": "überfällig", "never": "noch nie", "unknown": "unbekannt",
		"shrunk": "viel kleiner", "slow": "dauert zu lange",
	}
	return c.T("%[1]s", "%[2]s", state, cmp.Or(german[state], state))
}

// addBackupGaps adds the gaps in the backups of the critical machine r.
func (c *chapter) addBackupGaps(r *book.Row, backups []*snapshotv1.Row) {
	hasOffSite := r.Get("backup") != ""
	if len(backups) == 0 && !hasOffSite {
		text := c.T("The critical server %s has no backup.", "Der kritische Server %s hat keine Datensicherung.", r.Name())
		if !c.isAdmin {
			text = c.T("The critical server %s has no backup that you may see.", "Der kritische Server %s hat keine Datensicherung, die Sie sehen dürfen.", r.Name())
		}
		c.addGap("no_backup", "", r, text, c.T("Add it to a backup plan, or enter its other backup in the register.", "Nehmen Sie ihn in einen Sicherungsplan auf, oder tragen Sie seine andere Sicherung im Register ein."))
	}

	for _, backup := range backups {
		if state := c.backupState(backup); state != "ok" && state != "slow" && state != "shrunk" {
			remedy := c.T("Look at its backups, and verify them.", "Sehen Sie sich die Sicherungen an, und prüfen Sie sie.")
			if backup.GetReason() != "" {
				remedy = c.T("Fix the cause, then take a backup and verify it.", "Beheben Sie die Ursache, sichern Sie dann, und prüfen Sie die Sicherung.")
			}
			c.addGap("bad_backup", "", r, c.T("The backup %s of the critical server %s is not known to restore: %s.",
				"Die Sicherung %s des kritischen Servers %s ist nicht nachweislich wiederherstellbar: %s.", backup.GetPlan(), r.Name(), withRemarks(c.translateState(state), backup.GetReason())), remedy)
		}

		// A store on another machine counts as off-site, unless both machines are known to be at
		// the same site. A bucket always counts as off-site, whichever member writes to it.
		storeIsAway := backup.GetStoreNode() != backup.GetNode() && (backup.GetSite() == "" || backup.GetSite() != backup.GetStoreSite())
		isBucket := strings.Contains(backup.GetLocation(), "://")
		hasOffSite = hasOffSite || storeIsAway || isBucket
	}

	if len(backups) > 0 && !hasOffSite {
		c.addGap("backup_on_site", "", r, c.T("All backups of the critical server %s are where the server is.", "Alle Sicherungen des kritischen Servers %s liegen am selben Ort wie er.", r.Name()),
			c.T("Add a plan with a store at another site.", "Legen Sie einen Plan mit einem Speicher an einem anderen Standort an."))
	}
}

// describeControllerBackup returns the text that says where a backup of the controllers is.
func (c *chapter) describeControllerBackup(b *snapshotv1.ControllerCopy) string {
	machine := b.GetStoreDevice()
	if b.GetOffline() {
		machine = withRemarks(machine, c.T("not online", "nicht online"))
	}
	if b.GetStore() != "" {
		return c.describeStore(b.GetStore(), machine, b.GetLocation())
	}
	return c.T("%s, for the recovery key: %s", "%s, für den Wiederherstellungsschlüssel: %s", machine, b.GetLocation())
}

// addControllerBackupGaps adds a gap unless a recent backup of the controllers would survive the
// loss of a controller.
func (c *chapter) addControllerBackupGaps(copies []*snapshotv1.ControllerCopy) {
	var survivingTimes []int64
	for _, b := range copies {
		if !b.GetOnOnlyController() {
			survivingTimes = append(survivingTimes, b.GetTime())
		}
	}

	remedy := withRemarks(c.T("Bring an up-to-date machine of your own online, or add a store for backups on one.",
		"Bringen Sie ein eigenes Gerät mit aktueller Version online, oder legen Sie auf einem einen Speicher für Sicherungen an."), c.cached.GetBackups().GetCopyObstacles()...)
	if len(survivingTimes) == 0 {
		c.addGap("no_controller_backup", "", nil, c.T("No other machine has a backup of the controllers.", "Kein anderes Gerät hat eine Sicherung der Controller."), remedy)
	} else if newest := slices.Max(survivingTimes); c.now.Sub(time.UnixMilli(newest)) > maxControllerBackupAge {
		c.addGap("old_controller_backup", "", nil, c.T("The newest backup of the controllers on another machine is of %s.",
			"Die neueste Sicherung der Controller auf einem anderen Gerät ist vom %s.", c.formatTime(newest)), remedy)
	}
}

// writeControllers lists where the controllers' own backups are, and the last drill in which such a
// backup was opened. It also adds the gaps in the recovery of the controllers.
func (c *chapter) writeControllers() {
	addLine := c.addSection("controllers", c.T("Backups of the controllers", "Sicherungen der Controller"), column{"where", "Where", "Wo"}, column{"file", "File", "Datei"}, column{"time", "Made", "Erstellt"})
	copies := slices.Concat(c.cached.GetBackups().GetControllerCopies(), c.cached.GetBackups().GetMemberCopies())
	drill := c.cached.GetBackups().GetLastDrill()
	for _, b := range copies {
		addLine(c.describeControllerBackup(b), b.GetFile(), c.formatTime(b.GetTime()))
	}

	addLine = c.addSection("drill", c.T("Last drill", "Letzte Übung"),
		column{"time", "When", "Wann"}, column{"technician", "Who", "Wer"}, column{"store", "Store", "Speicher"}, column{"made", "Backup of", "Sicherung vom"})
	if drill != nil {
		addLine(c.formatTime(drill.GetTime()), drill.GetTechnician(), cmp.Or(drill.GetStore(), drill.GetHolder()), c.formatTime(drill.GetMade()))
	}

	if c.needsRecoveryKey {
		c.addGap("no_surviving_admin", "", nil, c.T("No admin's key would survive the loss of the controllers.", "Kein Admin-Schlüssel würde den Verlust der Controller überstehen."),
			c.T("Add an admin on another machine. Until then, keep the recovery key ready for warren technicians recover.",
				"Fügen Sie einen Admin auf einem anderen Gerät hinzu. Halten Sie bis dahin den Wiederherstellungsschlüssel für warren technicians recover bereit."))
	}

	if !c.wasRead(backupsPart) {
		return
	}
	if c.isAdmin {
		c.addControllerBackupGaps(copies)
	}

	// Without a backup in a store, a drill has to use a member's copy, which opens with the
	// recovery key.
	command := "warren continuity drill"
	if len(c.cached.GetBackups().GetControllerCopies()) == 0 {
		command += " --recovery-key FILE"
	}
	remedy := c.T("Have an admin run %s.", "Lassen Sie einen Admin %s ausführen.", command)
	if drill == nil {
		c.addGap("no_drill", "", nil, c.T("No drill has shown that a backup of the controllers opens.", "Keine Übung hat gezeigt, dass sich eine Sicherung der Controller öffnen lässt."), remedy)
	} else if c.now.Sub(time.UnixMilli(drill.GetTime())) > maxDrillAge {
		c.addGap("old_drill", "", nil, c.T("The last drill was over a year ago.", "Die letzte Übung liegt über ein Jahr zurück."), remedy)
	}
}
