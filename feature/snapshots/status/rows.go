package status

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/consensus/trust"
	"warren/feature/snapshots/member"
	"warren/feature/snapshots/signed"
	"warren/mesh/identity"
)

// Reports maps each member to its last report.
type Reports map[identity.NodeID]*snapshotv1.Report

// holdingKey identifies a holding by the names of its store, its repository and its plan.
type holdingKey struct{ store, repository, plan string }

// List derives the state of all backups from the members' reports. It returns a row for each
// machine and plan, and a retired row for backups that no plan continues. offline says which
// stores' machines are known to be offline.
func List(set *signed.Set, log *trust.Log, reports Reports, offline map[identity.NodeID]bool, now time.Time) *snapshotv1.ListResponse {
	list := &snapshotv1.ListResponse{Stores: map[string]*snapshotv1.StoreState{}}
	// unclaimed holds the holdings (the stores' summaries of backups) that have not been matched to
	// a row yet. Those that remain become retired rows.
	unclaimed := map[holdingKey]*snapshotv1.Holding{}
	for _, store := range set.Stores {
		report := reports[store.Member].GetStores()[store.GetName()]
		list.Stores[store.GetName()] = storeState(store, report, offline[store.Member], log, now)
		for _, holding := range report.GetHoldings() {
			unclaimed[holdingKey{store.GetName(), holding.GetRepository(), holding.GetPlan()}] = holding
		}
		if newest := newestCopy(store, report, log, now); newest != nil {
			list.ControllerCopies = append(list.ControllerCopies, newest)
		}
	}

	// Add a row for each machine and each plan that selects it.
	for machine := range log.Devices() {
		for _, plan := range set.Plans {
			if !plan.Selects(machine) || machine.Ended(now) {
				continue
			}

			store, storeErr := set.StoreFor(plan, machine, log, now)
			repository := signed.RepositoryName(machine)
			key := holdingKey{store.GetName(), repository, plan.GetName()}
			// A repository that is damaged or has vanished has one holding without a plan.
			holding := cmp.Or(unclaimed[key], unclaimed[holdingKey{store: key.store, repository: repository}])
			delete(unclaimed, key)

			row := newRow(machine, plan.Plan, store, repository, holding, log)
			row.MaxAgeSeconds = plan.GetMaxAgeSeconds()
			row.MaxRestoreSeconds = plan.GetMaxRestoreSeconds()
			row.Due = cmp.Or(row.GetLastBackup(), coveredSince(plan, machine)) + 1000*plan.GetMaxAgeSeconds()
			facts := rowFacts{
				row: row, plan: plan.Plan, storeErr: storeErr, holding: holding,
				storeReport:   reports[store.Member].GetStores()[store.GetName()],
				machineReport: reports[machine.ID],
				storeOffline:  offline[store.Member],
			}
			facts.setState(now)
			list.Rows = append(list.Rows, row)
		}
	}

	// Add the retired rows.
	for key, holding := range unclaimed {
		row := retiredRow(set, key.store, holding, log)
		if row != nil {
			list.Rows = append(list.Rows, row)
		}
		// A store that holds another customer's backups counts as failed.
		if row.GetMisplaced() && list.GetStores()[key.store].GetState() == member.OK {
			list.Stores[key.store] = &snapshotv1.StoreState{State: member.Failed, Reason: row.GetReason()}
		}
	}

	slices.SortFunc(list.GetRows(), func(a, b *snapshotv1.Row) int {
		return cmp.Or(
			strings.Compare(a.GetDevice(), b.GetDevice()),
			strings.Compare(a.GetPlan(), b.GetPlan()),
			cmp.Compare(b.GetLastBackup(), a.GetLastBackup()), // the newest first
		)
	})
	return list
}

// coveredSince returns when the plan was signed or the machine joined, whichever is later, in Unix
// milliseconds.
func coveredSince(plan signed.Plan, machine trust.Device) int64 {
	return max(plan.Version.Time.UnixMilli(), machine.NotBefore.UnixMilli())
}

// newestCopy returns the newest backup of a controller in a store. It returns nil if the store has
// reported none, or does not work.
func newestCopy(store signed.Store, report *snapshotv1.StoreReport, log *trust.Log, now time.Time) *snapshotv1.ControllerCopy {
	storeMachine, _ := log.Device(store.Member)
	reported := report.GetControllerCopy()
	if reported == nil || report.GetProblem() != "" || !signed.IsManaged(storeMachine) {
		return nil
	}
	return &snapshotv1.ControllerCopy{
		Store: store.GetName(), File: reported.GetFile(), Time: min(reported.GetTime(), now.UnixMilli()), Bytes: reported.GetBytes(),
		StoreNode: store.GetNode(), StoreDevice: storeMachine.Name, Location: store.Location(),
		OnOnlyController: slices.Equal(log.Controllers(), []identity.NodeID{store.Member}),
	}
}

// retiredRow returns the row for a holding that no plan continues. It returns nil if the holding has
// no backup, its machine is unknown, or the store's machine is no longer managed.
func retiredRow(set *signed.Set, storeName string, holding *snapshotv1.Holding, log *trust.Log) *snapshotv1.Row {
	id, customer, _ := signed.ParseRepositoryName(holding.GetRepository())
	machine, known := log.Device(id)
	store, _ := set.Store(storeName)
	storeMachine, _ := log.Device(store.Member)
	if !known || holding.GetLast() == nil || !signed.IsManaged(storeMachine) {
		return nil
	}

	current, _ := set.Plan(holding.GetPlan()) // a plan that was removed has no paths to show
	plan := &snapshotv1.Plan{Name: holding.GetPlan(), Paths: current.GetPaths(), Dumps: current.GetDumps()}
	row := newRow(machine, plan, store, holding.GetRepository(), holding, log)
	row.Customer = customer
	row.Retired = true
	row.State = member.Overdue
	row.Reason = "no plan continues these backups"

	if !signed.MayHold(storeMachine, customer) {
		row.Misplaced = true
		row.Reason = fmt.Sprintf("%s belongs to customer %s, and has backups that are not theirs; try: move the machine back, or the backups to another store; warren snapshots --all lists them",
			storeMachine.Name, storeMachine.Customer)
	}
	return row
}

// storeState returns the state of a store, with the reason if it does not work. report is nil if
// the store has not reported.
func storeState(store signed.Store, report *snapshotv1.StoreReport, offline bool, log *trust.Log, now time.Time) *snapshotv1.StoreState {
	storeMachine, _ := log.Device(store.Member)
	authorErr := signed.CheckAuthor(store.Version, log, now)
	switch {
	case authorErr != nil:
		return &snapshotv1.StoreState{State: member.Failed, Reason: member.ErrorText(authorErr)}
	case !signed.IsManaged(storeMachine):
		return &snapshotv1.StoreState{State: member.Failed, Reason: storeMachine.Name + " is no longer a managed machine"}
	case offline:
		return &snapshotv1.StoreState{State: "offline", Reason: storeMachine.Name + " is offline"}
	case report == nil:
		return &snapshotv1.StoreState{State: "unknown", Reason: storeMachine.Name + " has not reported"}
	case report.GetProblem() != "":
		return &snapshotv1.StoreState{State: member.Failed, Reason: report.GetProblem()}
	}
	return &snapshotv1.StoreState{State: member.OK}
}

// newRow fills in a row's names and figures, but not its state. holding may be nil.
func newRow(machine trust.Device, plan *snapshotv1.Plan, store signed.Store, repository string, holding *snapshotv1.Holding, log *trust.Log) *snapshotv1.Row {
	row := &snapshotv1.Row{
		Node: machine.ID.String(), Device: machine.Name, Customer: identity.CustomerCode(machine.Customer), Site: machine.Site,
		Plan: plan.GetName(), Paths: slices.Clone(plan.GetPaths()),
		FirstBackup: holding.GetFirst(), LastBackup: holding.GetLast().GetTime(),
		Files: holding.GetLast().GetFiles(), Bytes: holding.GetLast().GetBytes(), ShrunkFrom: holding.GetShrunkFrom(),
		StoredBytes: holding.GetStoredBytes(), SizeAccepted: holding.GetLast().GetAccepted(),
		LastVerified: holding.GetVerification().GetPassed(), RestoreSeconds: holding.GetVerification().GetRestoreSeconds(),
		Damaged: holding.GetVerification().GetDamaged(), Unreadable: member.IsUnreadable(holding.GetVerification()),
	}

	for _, dump := range plan.GetDumps() {
		row.Paths = append(row.Paths, "/"+dump.GetName())
	}
	if storeMachine, known := log.Device(store.Member); known {
		row.Store = store.GetName()
		row.StoreNode = store.GetNode()
		row.StoreDevice = storeMachine.Name
		row.StoreSite = storeMachine.Site
		row.Repository = repository
		row.Location = strings.TrimSuffix(store.Location(), "/") + "/" + repository
	}
	return row
}

// rowFacts are the inputs from which a row's state is derived.
type rowFacts struct {
	row  *snapshotv1.Row
	plan *snapshotv1.Plan
	// storeErr is the reason why the plan's store cannot be used for this machine, or nil.
	storeErr error
	// storeReport and machineReport are the last reports, or nil if there has been none.
	storeReport   *snapshotv1.StoreReport
	machineReport *snapshotv1.Report
	// holding is nil if the store has reported no backup for the row.
	holding *snapshotv1.Holding

	storeOffline bool
}

// setState fills in the row's State, Reason and Unreported.
func (f rowFacts) setState(now time.Time) {
	state, reason := f.stateAndReason(now)
	maxRestoreSeconds := f.row.GetMaxRestoreSeconds()
	switch {
	// A shrunk backup or a slow restore is shown only if nothing worse applies.
	case f.row.GetShrunkFrom() != 0 && (state == member.OK || state == member.Unverified):
		state = member.Shrunk
	case state == member.OK && maxRestoreSeconds != 0 && f.row.GetRestoreSeconds() > maxRestoreSeconds:
		state = member.Slow
	}

	const lossShownFor = 30 * 24 * time.Hour
	// Replaced is when the store began a vanished repository anew. Mention that loss for a while,
	// unless the row has another reason.
	if replaced := time.UnixMilli(f.holding.GetReplaced()); reason == "" && now.Sub(replaced) < lossShownFor {
		reason = "the backups from before " + replaced.UTC().Format(time.DateOnly) + " have disappeared from the store"
	}

	f.row.Unreported = f.storeReport == nil && state != member.Never
	f.row.State = state
	f.row.Reason = fmt.Sprintf("%.1200s", reason)
}

// stateAndReason returns the worst state that applies to the row, ignoring the backup's size and
// the speed of a restore. The cases go from worst to best.
func (f rowFacts) stateAndReason(now time.Time) (state, reason string) {
	attempt := f.machineReport.GetAttempts()[f.plan.GetName()]
	verification := f.holding.GetVerification()
	late := now.UnixMilli() > f.row.GetDue()
	// A verification may take long or wait for others, so a successful one is valid for twice the
	// plan's interval.
	passValidMillis := max(2*1000*f.plan.GetVerifySeconds(), time.Hour.Milliseconds())
	verified := now.UnixMilli()-verification.GetPassed() < passValidMillis && !member.HasFailed(verification)
	// If the store has not reported, only the machine's own report can show that it has never made
	// a backup.
	neverTried := f.machineReport != nil && attempt == nil

	switch {
	case f.storeErr != nil:
		return member.Failed, member.ErrorText(f.storeErr)
	case f.storeReport.GetProblem() != "":
		return member.Failed, f.storeReport.GetProblem()
	case verification.GetDamaged(), f.holding.GetVanished(), verification.GetFailures() > 1:
		return member.Failed, verification.GetError()
	case attempt.GetError() != "":
		return member.Failed, attempt.GetError()
	case f.storeReport == nil && !neverTried:
		reason = fmt.Sprintf("nothing is known, since the store on %s has not reported", f.row.GetStoreDevice())
		attemptTooOld := now.UnixMilli() > attempt.GetTime()+1000*f.plan.GetMaxAgeSeconds()
		if late && attemptTooOld {
			return member.Overdue, reason
		}
		return member.Unverified, reason
	case f.row.GetLastBackup() == 0 && f.machineReport == nil:
		return member.Never, "the machine has not confirmed the plan: it may be off"
	case f.row.GetLastBackup() == 0:
		return member.Never, ""
	case late:
		return member.Overdue, "the last backup is older than the plan allows"
	case f.holding.GetLast().GetPartial() != "":
		return member.Partial, f.holding.GetLast().GetPartial()
	case !bytes.Equal(f.holding.GetLast().GetContent(), signed.ContentHash(f.plan)):
		return member.Unverified, "the plan's paths or dumps have changed since the last backup"
	case f.storeOffline:
		return member.Unverified, fmt.Sprintf("nothing can be restored now, since the store's machine %s is offline", f.row.GetStoreDevice())
	case time.UnixMilli(max(f.row.GetLastBackup(), verification.GetPassed())).Sub(now) > trust.ClockSkew:
		return member.Unverified, fmt.Sprintf("the last backup or verification is dated in the future; check the clocks of %s and the controller", f.row.GetStoreDevice())
	case !verified:
		return member.Unverified, verification.GetError()
	default:
		return member.OK, verification.GetError()
	}
}
