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

// A holder is a member with which a controller leaves its backups while no store on another machine has
// them.

const (
	maxHolders = 3
	// checkInterval is how often a controller asks a holder whether it still has its backup.
	checkInterval = 5 * time.Minute
	checkTimeout  = 20 * time.Second
	// holderPatience is how long a machine that cannot be reached keeps a first backup from going to a
	// customer's machine.
	holderPatience = time.Minute
	// holderBytesPerSecond bounds the average traffic that changes cause, since a holder may be a laptop.
	holderBytesPerSecond = 5000
	// maxObstacles bounds the reasons that are given for a missing backup.
	maxObstacles = 3
)

// The ranks of candidates, the preferred one first. Another controller comes late, since a backup is
// needed only when that is lost too.
const (
	adminsMachine = iota
	ownMachine
	otherController
	customersMachine
)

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
		rank := ownMachine
		switch {
		case signed.IsAdminMachine(d.ID, log) && !log.IsController(d.ID):
			rank = adminsMachine
		case d.Customer != "":
			rank = customersMachine
		case log.IsController(d.ID):
			rank = otherController
		}
		ranked = append(ranked, candidate{d, rank})
	}

	slices.SortFunc(ranked, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(a.rank, b.rank), cmp.Compare(a.Sequence, b.Sequence))
	})
	return ranked
}

// placer chooses the holders of one controller, and keeps their backups current. Only one goroutine may
// use it.
type placer struct {
	self  identity.NodeID
	peers rpc.HTTPClient
	// describe says whether a member is online, and which format it reads, or 0 if it has not said so.
	describe func(identity.NodeID) (fleetv1.Presence, uint32)

	// held has the backup that each holder is known to have. Its values are replaced, never changed.
	held     map[identity.NodeID]*snapshotv1.HeldCopy
	contacts map[identity.NodeID]*holderContact

	// beforeRestore has the name of each holder's last backup from before a restore of this controller.
	beforeRestore map[identity.NodeID]string

	ranked     []candidate
	rankedFrom *trust.Log
}

// holderContact is when a candidate is next called.
type holderContact struct {
	copySchedule
	checked time.Time
	// missedSince is when the machine was first found out of reach, or zero while it is in reach.
	missedSince time.Time
}

// round is the state of the controller for one call of place.
type round struct {
	log      *trust.Log
	revision string
	// backup makes the backup at its first call.
	backup func() ([]byte, error)
	// began names the backup on all holders, and is no later than its content.
	began time.Time
}

// place brings the backups of the best candidates up to date, and then takes those of other holders
// back. It returns why candidates have no current backup.
func (p *placer) place(ctx context.Context, r round) (obstacles []string) {
	if r.log != p.rankedFrom {
		p.ranked = rankCandidates(r.log, p.self)
		p.rankedFrom = r.log
	}
	p.releaseAllBut(ctx, r.log, holder.Eligible)
	if len(p.ranked) == 0 && hasOtherMachines(r.log, p.self) {
		return []string{"every other machine is private, time-limited, unconfirmed, revoked or without warren"}
	}

	var chosen []identity.NodeID
	sparesCustomers := false
	for _, c := range p.ranked {
		if len(chosen) == maxHolders || c.rank == customersMachine && sparesCustomers {
			break
		}

		obstacle, awaited := p.serve(ctx, c.Device, r)
		held := p.held[c.ID]
		hasCurrent := opensNow(held, r.log) && isCurrent(held.GetCopy(), time.Now())
		if hasCurrent {
			chosen = append(chosen, c.ID)
		} else if obstacle != "" && len(obstacles) < maxObstacles {
			obstacles = append(obstacles, obstacle)
		}
		if c.rank != customersMachine && (hasCurrent || awaited) {
			sparesCustomers = true
		}
	}

	// An old backup is better than none, so the others stay until one of the chosen has a new one.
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

// opensNow reports whether a backup, which may be nil, is encrypted to the mesh's present recovery key.
func opensNow(held *snapshotv1.HeldCopy, log *trust.Log) bool {
	return held != nil && bytes.Equal(held.GetRecoveryKey(), log.RecoveryKey())
}

func (p *placer) contact(id identity.NodeID) *holderContact {
	if p.contacts[id] == nil {
		p.contacts[id] = &holderContact{copySchedule: copySchedule{backoff: retry.Backoff{First: pollInterval, Max: checkInterval}}}
	}
	return p.contacts[id]
}

// serve checks or renews one candidate's backup if that is due. It returns what prevents that, and
// whether the machine may still turn up in time.
func (p *placer) serve(ctx context.Context, d trust.Device, r round) (obstacle string, awaited bool) {
	presence, format := p.describe(d.ID)
	switch {
	case d.Expired(time.Now()):
		return "the membership of " + d.Name + " has expired", false
	case format != 0 && format < command.HoldersSince:
		return d.Name + " runs a version of warren that is too old to take one", false
	}

	contact := p.contact(d.ID)
	if presence != fleetv1.Presence_PRESENCE_ONLINE || format == 0 {
		if contact.missedSince.IsZero() {
			contact.missedSince = time.Now()
		}
		awaited = time.Since(contact.missedSince) < holderPatience
		if awaited && presence != fleetv1.Presence_PRESENCE_OFFLINE {
			return "", true
		}
		return d.Name + " is not online", awaited
	}

	began := time.Now()
	hasReturned := !contact.missedSince.IsZero()
	contact.missedSince = time.Time{}
	needsCheck := !began.Before(contact.retryAt) && (began.Sub(contact.checked).Abs() >= checkInterval || !opensNow(p.held[d.ID], r.log))
	if hasReturned || needsCheck || contact.isDue(r.revision, began) {
		contact.retryAt = time.Time{}
		if contact.err = p.renew(ctx, d.ID, contact, r); contact.err != nil {
			contact.scheduleNext(r.revision, began)
		}
	}
	if contact.err != nil {
		return fmt.Sprintf("%s has not taken one: %.200s", d.Name, fault.Of(contact.err).Message), false
	}
	return "", false
}

// renew asks a machine what it holds, and sends a new backup if one is due or the last one is gone.
func (p *placer) renew(ctx context.Context, id identity.NodeID, contact *holderContact, r round) error {
	began := time.Now()
	client := holder.Client{Peers: p.peers, Holder: id}
	listCtx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	listing, err := client.List(listCtx)
	if err != nil {
		return err
	}
	contact.checked = began
	earlier := p.fateOfEarlier(id, listing, r.log)
	p.beforeRestore[id] = listing.BeforeRestore
	if earlier == holder.SetAside {
		p.beforeRestore[id] = listing.Newest
	}
	p.reconcile(id, listing)
	if opensNow(p.held[id], r.log) && !contact.isDue(r.revision, began) {
		return nil
	}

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
	if err := client.Put(putCtx, name, backup, earlier); err != nil {
		return err
	}

	p.held[id] = &snapshotv1.HeldCopy{
		Copy:        &snapshotv1.ControllerCopy{File: name, Time: began.UnixMilli(), Bytes: int64(len(backup)), StoreNode: id.String(), Location: listing.Dir},
		RecoveryKey: r.log.RecoveryKey(),
	}
	contact.err = nil
	contact.scheduleNext(r.revision, began)
	contact.pause = max(contact.pause, time.Duration(len(backup))*time.Second/holderBytesPerSecond)
	return nil
}

// fateOfEarlier says what becomes of the backups that a holder has listed. What a controller knows of its
// holders is not in its backups, so a file that it does not know, and that no other controller has left,
// is from before a restore.
func (p *placer) fateOfEarlier(id identity.NodeID, listing holder.Listing, log *trust.Log) holder.Earlier {
	isOfOtherController := slices.ContainsFunc(log.Controllers(), func(controller identity.NodeID) bool {
		d, _ := log.Device(controller)
		return controller != p.self && strings.HasSuffix(listing.Newest, "Z-"+d.Name+".age")
	})
	switch {
	case p.held[id] == nil && listing.Newest != "" && !isOfOtherController:
		return holder.SetAside
	case p.held[id] != nil && !opensNow(p.held[id], log):
		return holder.Discard
	}
	return holder.KeepNewest
}

// newerBackupProblems names the newest backup from before a restore, if it is newer than the restored one.
func (p *placer) newerBackupProblems(log *trust.Log, restored time.Time) []problem.Problem {
	var newest, machine string
	for id, name := range p.beforeRestore {
		if name > newest && member.IsCopyName(name) {
			d, _ := log.Device(id)
			newest = name
			machine = d.Name
		}
	}
	if restored.IsZero() || newest == "" || !member.CopyTime(newest).After(restored) {
		return nil
	}
	return []problem.Problem{{
		Code: problem.NewerControllerBackup, Severity: problem.Warning, Args: []string{machine, newest},
		Summary: machine + " holds a newer backup than the one that was restored, which may have newer secrets and settings: " + newest,
		Hint:    "to restore it, copy it from the folder that warren status names there, and run warren down, warren leave and warren restore on the controller",
	}}
}

// reconcile forgets a backup that its holder has lost, and follows one that another controller has
// superseded with its own.
func (p *placer) reconcile(id identity.NodeID, listing holder.Listing) {
	known := p.held[id].GetCopy()
	switch {
	case known == nil:
	case listing.Newest > known.GetFile():
		newer := proto.CloneOf(p.held[id])
		newer.Copy.File = listing.Newest
		newer.Copy.Bytes = listing.Size
		p.held[id] = newer
	case listing.Newest != known.GetFile() || listing.Size != known.GetBytes():
		delete(p.held, id)
	}
}

// releaseAllBut has the holders that are not kept delete their backups, once they are online.
func (p *placer) releaseAllBut(ctx context.Context, log *trust.Log, isKept func(trust.Device) bool) {
	for id := range p.held {
		machine, known := log.Device(id)
		if !known || machine.Gone() {
			delete(p.held, id)
			continue
		}
		presence, _ := p.describe(id)
		contact := p.contact(id)
		if isKept(machine) || presence != fleetv1.Presence_PRESENCE_ONLINE || time.Now().Before(contact.retryAt) {
			continue
		}

		clearCtx, cancel := context.WithTimeout(ctx, checkTimeout)
		err := holder.Client{Peers: p.peers, Holder: id}.Clear(clearCtx)
		cancel()
		if err != nil {
			contact.retryAt = time.Now().Add(contact.backoff.Next())
			continue
		}
		delete(p.held, id)
	}
}
