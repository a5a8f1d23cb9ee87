package status

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/consensus/command"
	"warren/consensus/trust"
	"warren/feature/snapshots/holder"
	"warren/feature/snapshots/member"
	"warren/feature/snapshots/signed"
	"warren/internal/retry"
	"warren/internal/rpc"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/problem"
)

// A holder is a member that keeps a controller's backups while no store on another machine has
// them. This file chooses the holders, and sends them the backups.

const (
	maxHolders = 3
	// checkInterval is how often a controller asks a holder whether it still has its backup.
	checkInterval = 5 * time.Minute
	checkTimeout  = 20 * time.Second
	// holderGracePeriod is how long the controller waits for an unreachable candidate, before it
	// sends a first backup to a customer's machine instead.
	holderGracePeriod = time.Minute
	// holderBytesPerSecond limits the average traffic of the backups that are made after changes,
	// since a holder may be a laptop.
	holderBytesPerSecond = 5000
	// maxObstacles limits the number of reasons that are reported for a missing backup.
	maxObstacles = 3
)

// The ranks of candidates, the preferred one first. Another controller ranks low, because a backup
// is needed only when that controller is lost too.
const (
	rankAdminMachine = iota
	rankOwnMachine
	rankOtherController
	rankCustomerMachine
)

// candidate is a machine that may become a holder.
type candidate struct {
	trust.Device
	rank int
}

// rankCandidates returns the machines that may hold backups, the preferred one first. All controllers
// arrive at the same order.
func rankCandidates(log *trust.Log, self identity.NodeID) (ranked []candidate) {
	for d := range log.Devices() {
		if d.ID == self || !holder.Eligible(d) {
			continue
		}
		rank := rankOwnMachine
		switch {
		case signed.IsAdminMachine(d.ID, log) && !log.IsController(d.ID):
			rank = rankAdminMachine
		case d.Customer != "":
			rank = rankCustomerMachine
		case log.IsController(d.ID):
			rank = rankOtherController
		}
		ranked = append(ranked, candidate{d, rank})
	}

	slices.SortFunc(ranked, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(a.rank, b.rank), cmp.Compare(a.Sequence, b.Sequence))
	})
	return ranked
}

// copyPlacer chooses the holders of one controller, and keeps their backups current. Only one
// goroutine may use it.
type copyPlacer struct {
	self  identity.NodeID
	peers rpc.HTTPClient
	// presenceAndFormat returns whether a member is online, and the format number of its version of
	// warren. The format is 0 if the member has not reported one.
	presenceAndFormat func(identity.NodeID) (fleetv1.Presence, uint32)

	// heldCopies maps each holder to the backup that it is known to have. The values are replaced,
	// never modified.
	heldCopies map[identity.NodeID]*snapshotv1.HeldCopy
	schedules  map[identity.NodeID]*holderSchedule

	// beforeRestore maps each holder to the name of its last backup from before this controller was
	// restored.
	beforeRestore map[identity.NodeID]string

	// ranked caches the result of rankCandidates for the trust log rankedFrom.
	ranked     []candidate
	rankedFrom *trust.Log
}

// holderSchedule decides when a candidate is next checked or sent a backup.
type holderSchedule struct {
	copySchedule
	lastCheck time.Time
	// unreachableSince is when the machine was first found unreachable, or zero while it is
	// reachable.
	unreachableSince time.Time
}

// copyRound is the controller's state during one call of placeCopies.
type copyRound struct {
	log      *trust.Log
	revision string
	// backup returns the encrypted backup. It makes the backup only at its first call.
	backup func() ([]byte, error)
	// began is the time in the backup's file name on all holders. It is no later than the state
	// that the backup contains.
	began time.Time
}

// placeCopies brings the backups on the best candidates up to date, and then has the other holders
// delete theirs. It returns the reasons why candidates have no current backup.
func (p *copyPlacer) placeCopies(ctx context.Context, r copyRound) (obstacles []string) {
	if r.log != p.rankedFrom {
		p.ranked = rankCandidates(r.log, p.self)
		p.rankedFrom = r.log
	}

	// First have the machines that may no longer be holders delete their backups.
	p.releaseAllBut(ctx, r.log, holder.Eligible)
	if len(p.ranked) == 0 && hasOtherMachines(r.log, p.self) {
		return []string{"every other machine is private, time-limited, unconfirmed, revoked or without warren"}
	}

	var chosen []identity.NodeID
	// Customers' machines are used only if no other machine has a backup or is still awaited.
	skipCustomers := false
	for _, c := range p.ranked {
		if len(chosen) == maxHolders || c.rank == rankCustomerMachine && skipCustomers {
			break
		}

		obstacle, isAwaited := p.updateCandidate(ctx, c.Device, r)
		held := p.heldCopies[c.ID]
		hasCurrent := usesCurrentKey(held, r.log) && isCurrent(held.GetCopy(), time.Now())
		if hasCurrent {
			chosen = append(chosen, c.ID)
		} else if obstacle != "" && len(obstacles) < maxObstacles {
			obstacles = append(obstacles, obstacle)
		}
		if c.rank != rankCustomerMachine && (hasCurrent || isAwaited) {
			skipCustomers = true
		}
	}

	// An old backup is better than none, so the other holders keep theirs until a chosen one has a
	// current backup.
	if len(chosen) > 0 {
		p.releaseAllBut(ctx, r.log, func(d trust.Device) bool { return slices.Contains(chosen, d.ID) })
	}
	return obstacles
}

func hasOtherMachines(log *trust.Log, self identity.NodeID) bool {
	for d := range log.DevicesByID() {
		if d.ID != self {
			return true
		}
	}
	return false
}

// usesCurrentKey reports whether a backup is encrypted to the mesh's current recovery key. It is
// false if held is nil.
func usesCurrentKey(held *snapshotv1.HeldCopy, log *trust.Log) bool {
	return held != nil && bytes.Equal(held.GetRecoveryKey(), log.RecoveryKey())
}

func (p *copyPlacer) scheduleFor(id identity.NodeID) *holderSchedule {
	if p.schedules[id] == nil {
		p.schedules[id] = &holderSchedule{copySchedule: copySchedule{backoff: retry.Backoff{First: pollInterval, Max: checkInterval}}}
	}
	return p.schedules[id]
}

// updateCandidate checks or renews one candidate's backup, if that is due. obstacle says what
// prevents the candidate from having a current backup, and may be empty. isAwaited is true if the
// machine is unreachable, but still within holderGracePeriod.
func (p *copyPlacer) updateCandidate(ctx context.Context, d trust.Device, r copyRound) (obstacle string, isAwaited bool) {
	presence, format := p.presenceAndFormat(d.ID)
	switch {
	case d.Expired(time.Now()):
		return "the membership of " + d.Name + " has expired", false
	// HoldersSince is the first format whose members can hold backups. Format 0 means that the
	// version is not known yet.
	case format != 0 && format < command.HoldersSince:
		return d.Name + " runs a version of warren that is too old to take one", false
	}

	schedule := p.scheduleFor(d.ID)
	// A machine that has not reported its version yet counts as unreachable too.
	if presence != fleetv1.Presence_PRESENCE_ONLINE || format == 0 {
		if schedule.unreachableSince.IsZero() {
			schedule.unreachableSince = time.Now()
		}
		isAwaited = time.Since(schedule.unreachableSince) < holderGracePeriod
		// During the grace period, only a machine that is known to be offline is reported as an
		// obstacle.
		if isAwaited && presence != fleetv1.Presence_PRESENCE_OFFLINE {
			return "", true
		}
		return d.Name + " is not online", isAwaited
	}

	// Contact the machine if it has just come back, if a check is due, or if a new backup is due. A
	// check is due after checkInterval, or at once if the machine has no usable backup, but not
	// during a back-off.
	began := time.Now()
	hasReturned := !schedule.unreachableSince.IsZero()
	schedule.unreachableSince = time.Time{}
	needsCheck := !began.Before(schedule.retryAt) && (began.Sub(schedule.lastCheck).Abs() >= checkInterval || !usesCurrentKey(p.heldCopies[d.ID], r.log))
	if hasReturned || needsCheck || schedule.isDue(r.revision, began) {
		schedule.retryAt = time.Time{}
		if schedule.err = p.renewCopy(ctx, d.ID, schedule, r); schedule.err != nil {
			schedule.scheduleNext(r.revision, began)
		}
	}

	if schedule.err != nil {
		return fmt.Sprintf("%s has not taken one: %.200s", d.Name, fault.Of(schedule.err).Message), false
	}
	return "", false
}

// renewCopy asks a machine which backups it holds, and sends it a new one if that is due or the
// last one is gone.
func (p *copyPlacer) renewCopy(ctx context.Context, id identity.NodeID, schedule *holderSchedule, r copyRound) error {
	began := time.Now()
	client := holder.Client{Peers: p.peers, Holder: id}
	listCtx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	listing, err := client.List(listCtx)
	if err != nil {
		return err
	}

	// Update what is known of the holder's files. If its newest backup is about to be set aside,
	// that is the one from before the restore.
	schedule.lastCheck = began
	retention := p.chooseRetention(id, listing, r.log)
	p.beforeRestore[id] = listing.BeforeRestore
	if retention == holder.SetAside {
		p.beforeRestore[id] = listing.Newest
	}
	p.reconcileHeldCopy(id, listing)
	if usesCurrentKey(p.heldCopies[id], r.log) && !schedule.isDue(r.revision, began) {
		return nil
	}

	// Send a new backup. The first check of the free space avoids making a backup for a holder that
	// is full.
	if listing.Room <= 0 {
		return holder.ErrNoRoom
	}
	backup, err := r.backup()
	if err != nil {
		return err
	}
	if listing.Room < int64(len(backup)) {
		return holder.ErrNoRoom
	}

	self, _ := r.log.Device(p.self)
	name := member.CopyName(r.began, self.Name)
	putCtx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()
	if err := client.Put(putCtx, name, backup, retention); err != nil {
		return err
	}

	// Record the backup, and schedule the next one. A larger backup means a longer pause.
	p.heldCopies[id] = &snapshotv1.HeldCopy{
		Copy:        &snapshotv1.ControllerCopy{File: name, Time: began.UnixMilli(), Bytes: int64(len(backup)), StoreNode: id.String(), Location: listing.Dir},
		RecoveryKey: r.log.RecoveryKey(),
	}
	schedule.err = nil
	schedule.scheduleNext(r.revision, began)
	schedule.pause = max(schedule.pause, time.Duration(len(backup))*time.Second/holderBytesPerSecond)
	return nil
}

// chooseRetention decides what a holder should do with its existing backups when it receives the
// next one.
//
// A controller's backups do not include its list of holders, so a restored controller has forgotten
// them. A file that this controller does not know, and that no other controller has sent, is
// therefore from before a restore.
func (p *copyPlacer) chooseRetention(id identity.NodeID, listing holder.Listing, log *trust.Log) holder.Retention {
	// A backup's file name ends with its time in UTC and the name of the controller that made it.
	isOfOtherController := slices.ContainsFunc(log.Controllers(), func(controller identity.NodeID) bool {
		d, _ := log.Device(controller)
		return controller != p.self && strings.HasSuffix(listing.Newest, "Z-"+d.Name+".age")
	})
	switch {
	case p.heldCopies[id] == nil && listing.Newest != "" && !isOfOtherController:
		return holder.SetAside
	// The recovery key has changed since the holder received its backups.
	case p.heldCopies[id] != nil && !usesCurrentKey(p.heldCopies[id], log):
		return holder.Discard
	}
	return holder.KeepNewest
}

// newerBackupProblems returns a problem if a holder has a backup from before the restore that is
// newer than the restored backup. restoredBackupTime is when the restored backup was made.
func (p *copyPlacer) newerBackupProblems(log *trust.Log, restoredBackupTime time.Time) []problem.Problem {
	var newest, machine string
	for id, name := range p.beforeRestore {
		if name > newest && member.IsCopyName(name) {
			d, _ := log.Device(id)
			newest = name
			machine = d.Name
		}
	}

	if restoredBackupTime.IsZero() || newest == "" || !member.CopyTime(newest).After(restoredBackupTime) {
		return nil
	}
	return []problem.Problem{{
		Code: problem.NewerControllerBackup, Severity: problem.Warning, Args: []string{machine, newest},
		Summary: machine + " holds a newer backup than the one that was restored, which may have newer secrets and settings: " + newest,
		Hint:    "to restore it, copy it from the folder that warren status names there, and run warren down, warren leave and warren restore on the controller",
	}}
}

// reconcileHeldCopy updates p.heldCopies from a holder's listing. It forgets a backup that the
// holder has lost. If another controller has sent a newer backup, it records that file instead.
func (p *copyPlacer) reconcileHeldCopy(id identity.NodeID, listing holder.Listing) {
	known := p.heldCopies[id].GetCopy()
	switch {
	// No backup is recorded for this holder, so there is nothing to correct.
	case known == nil:
	// File names begin with the time, so a greater name is a newer backup.
	case listing.Newest > known.GetFile():
		newer := proto.CloneOf(p.heldCopies[id])
		newer.Copy.File = listing.Newest
		newer.Copy.Bytes = listing.Size
		p.heldCopies[id] = newer
	case listing.Newest != known.GetFile() || listing.Size != known.GetBytes():
		delete(p.heldCopies, id)
	}
}

// releaseAllBut asks each holder for which isKept is false to delete its backups. It skips holders
// that are offline, until a later call, and forgets those that have left the mesh.
func (p *copyPlacer) releaseAllBut(ctx context.Context, log *trust.Log, isKept func(trust.Device) bool) {
	for id := range p.heldCopies {
		machine, known := log.Device(id)
		if !known || machine.Gone() {
			delete(p.heldCopies, id)
			continue
		}

		presence, _ := p.presenceAndFormat(id)
		schedule := p.scheduleFor(id)
		if isKept(machine) || presence != fleetv1.Presence_PRESENCE_ONLINE || time.Now().Before(schedule.retryAt) {
			continue
		}

		clearCtx, cancel := context.WithTimeout(ctx, checkTimeout)
		err := holder.Client{Peers: p.peers, Holder: id}.Clear(clearCtx)
		cancel()
		if err != nil {
			schedule.retryAt = time.Now().Add(schedule.backoff.Next())
			continue
		}
		delete(p.heldCopies, id)
	}
}
