package secrets

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	continuityv1 "warren/api/warren/continuity/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	registerv1 "warren/api/warren/register/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/consensus/document"
	"warren/consensus/trust"
	"warren/feature/register/store"
	"warren/node/catchup"
	"warren/node/controller"
	"warren/node/directory"
	"warren/node/fault"
)

const (
	copyFileName = "secrets"
	// fullFetchInterval is how often a background refresh fetches all secrets even though no
	// document has changed. The machine's rights may have changed meanwhile.
	fullFetchInterval = 15 * time.Minute
	// saveInterval is how often an unchanged copy is saved, only to record the time of the latest
	// confirmation.
	saveInterval = 5 * time.Minute
)

var (
	errNoController = errors.New("no controller answers")
	errBehind       = errors.New("the controller that answers has older secrets than this machine")
)

// secret is a verified version of a secret. Its body and its document are shared, and must not be
// changed.
type secret struct {
	sealedSecret
	// doc is the signed document. The controllers count the changes to documents in a sequence
	// number. doc.Seen is the number that the author had seen when writing, so it orders the
	// versions. Its upper bits are the epoch, which numbers the periods between restores.
	doc *document.Version
	// doubtful is true if this machine cannot confirm that the author was entitled to write this
	// version. Its list of readers is then not trusted.
	doubtful bool
	// raw is the encoded StoredDocument.
	raw []byte
	// localName is the name under which this version is shown, if the controllers list no secret
	// under that name. It is the secret's own name, or that name with lostSuffix appended at least
	// once. It is empty otherwise. The display name, which users see and look up, is localName if
	// that is set, and else the secret's own name.
	localName string
	// lostVersionName is the display name of another version of this secret, or empty. A restore
	// lost that version, and somebody then replaced it without having seen it. For example, the
	// secret "db" has "db.lost" here.
	lostVersionName string
	// isSinceRestore is true if the controllers list this version, and it was written after their
	// last restore.
	isSinceRestore bool
	// revision is the unique revision of the version that the controllers have under the same
	// display name, or 0. Saving the secret replaces that version.
	revision uint64
}

// localCopy is this machine's copy of the secrets.
type localCopy struct {
	register *store.Register
	loadOnce sync.Once
	latest   atomic.Pointer[snapshot]
	// hasWritten makes the next update ask a controller even if none counts as reachable. It is set
	// when a controller has just accepted a version from this machine, because the copy may become
	// the only other place that holds that version.
	hasWritten atomic.Bool

	// updateLock is a channel, so that waiting for the lock can be cancelled. It is held while the
	// copy is brought up to date, and guards the fields below.
	updateLock chan struct{}
	file       *continuityv1.SecretCopy
	listed     []secret // the secrets that the controllers list
	// kept holds versions that the controllers may lack: those that a restore has lost, and the
	// removals that this machine has seen.
	kept []secret
	// sequence is the controller's sequence number for documents at the last fetch of all secrets.
	sequence           uint64
	fetchedAt, savedAt time.Time
	// missingMachines names the technicians' machines that have not connected since a restore.
	missingMachines []string
}

// snapshot is the result of the last update, which requests read without a lock.
type snapshot struct {
	secrets []secret
	// confirmed is when a controller last confirmed the copy, in Unix milliseconds.
	confirmed int64
	// hasLost is true if the controllers lack a version that this machine has.
	hasLost         bool
	missingMachines []string
}

// loadFile reads the copy from disk. If the listed secrets in the file do not verify, it starts
// without them.
func (c *localCopy) loadFile() {
	c.updateLock = make(chan struct{}, 1)
	c.file = &continuityv1.SecretCopy{}
	c.register.LoadCache(copyFileName, c.file)

	log := c.register.Host.Machine.Trust()
	for _, raw := range c.file.GetKept() {
		if s, err := verifyFromFile(raw, log); err == nil {
			c.kept = append(c.kept, s)
		}
	}

	listed, _, err := verifyList(c.file.GetVersions(), log, verifyFromFile)
	if err != nil || c.setListed(listed, c.file.GetRestored(), document.Epoch(c.file.GetEpoch())) != nil {
		c.file = &continuityv1.SecretCopy{Kept: c.file.GetKept(), Followed: c.file.GetFollowed()}
	}
	c.publishSnapshot()
}

// refresh brings the copy up to date if the controllers answer. In any case it returns the copy's
// secrets and their freshness. inBackground means that no person is waiting for the result.
func (c *localCopy) refresh(ctx context.Context, inBackground bool) ([]secret, *registerv1.Freshness) {
	c.loadOnce.Do(c.loadFile)

	staleErr := errNoController
	timeout := directory.OptionalWait
	if inBackground {
		timeout = time.Minute
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	select {
	case c.updateLock <- struct{}{}:
		staleErr = c.update(ctx, inBackground)
		c.publishSnapshot()
		<-c.updateLock
	case <-ctx.Done():
	}

	latest := c.latest.Load()
	freshness := &registerv1.Freshness{Confirmed: latest.confirmed, Unheard: latest.missingMachines}
	if staleErr != nil {
		freshness.Stale = fault.Of(staleErr).Message
	}
	return latest.secrets, freshness
}

// update fetches the secrets, and hands back the versions that the controllers have lost. It
// returns the reason why the copy may be stale, or nil. The caller holds c.updateLock.
func (c *localCopy) update(ctx context.Context, inBackground bool) error {
	// Do not wait for unreachable controllers if there is a confirmed copy to use instead.
	if !c.hasWritten.Swap(false) && !c.register.Host.Controllers.Reachable() && c.file.GetConfirmed() != 0 {
		return errNoController
	}

	staleErr := c.fetchSecrets(ctx, inBackground)
	answered := staleErr == nil || errors.Is(staleErr, store.ErrAwaitsMembers)
	if answered && c.handBack(ctx) {
		return c.fetchSecrets(ctx, false)
	}
	return staleErr
}

// fetchSecrets brings the copy up to date. In the background, it usually asks only for the
// controller's sequence number, and fetches the secrets if that number has changed.
func (c *localCopy) fetchSecrets(ctx context.Context, inBackground bool) error {
	h := &c.register.Host
	read := controller.Client(h.Controllers, fleetv1connect.NewDocumentStoreServiceClient).Read
	restore := h.Machine.LastRestore()
	restoredAt := restore.UnixMilli()
	request := &fleetv1.ReadDocumentsRequest{Kind: document.Secret, WithDeletions: true}
	onlySequence := inBackground && time.Since(c.fetchedAt) < fullFetchInterval && !c.hasLost()
	if onlySequence {
		request.Name = new("-") // no secret has this name, so the answer has only the sequence
	}

	answer, err := read(ctx, request)
	switch {
	case err != nil:
		return errNoController
	case onlySequence && (answer.GetSequence() != c.sequence || restoredAt != c.file.GetRestored()):
		return c.fetchSecrets(ctx, false)
	}

	// A controller is behind if its sequence number has not passed a version that this machine has
	// held, unless a restore explains that.
	for _, newest := range c.file.GetNewest() {
		if newest.GetSeen() >= answer.GetSequence() && restoredAt == c.file.GetRestored() {
			return errBehind
		}
	}

	c.missingMachines = catchup.MissingNames(&warrenv1.AwaitedMembers{Missing: answer.GetUnheard()}, h.Machine.Shown())
	changed := false
	if !onlySequence {
		before := proto.CloneOf(c.file)
		if err := c.applyAnswer(answer, restore); err != nil {
			return err
		}
		c.sequence = answer.GetSequence()
		c.fetchedAt = time.Now()
		changed = !proto.Equal(before, c.file)
	}

	c.file.Confirmed = time.Now().UnixMilli()
	if changed || time.Since(c.savedAt) > saveInterval {
		c.saveFile()
	}
	if answer.GetAwaitsMembers() {
		return store.ErrAwaitsMembers
	}
	return nil
}

func (c *localCopy) saveFile() {
	c.register.SaveCache(copyFileName, c.file)
	c.savedAt = time.Now()
}

// applyAnswer replaces the copy with a controller's list of all secrets. Versions that the
// controllers have lost, for example in a restore, move to c.kept.
func (c *localCopy) applyAnswer(answer *fleetv1.ReadDocumentsResponse, restore audit.Resumption) error {
	// Verify only the versions that are new to this machine.
	verified := map[string]secret{}
	for _, s := range slices.Concat(c.listed, c.kept) {
		verified[string(s.raw)] = s
	}
	listed, removals, err := verifyList(answer.GetVersions(), c.register.Host.Machine.Trust(), func(raw []byte, log *trust.Log) (secret, error) {
		if s, isKnown := verified[string(raw)]; isKnown {
			return s, nil
		}
		return verifySecret(raw, log)
	})
	if err != nil {
		return err
	}

	// Collect the versions to keep.
	restoredAt := restore.UnixMilli()
	epoch := document.EpochOf(answer.GetSequence())
	kept := slices.Concat(c.kept, removals)
	wasRestored := restoredAt != c.file.GetRestored() || uint64(epoch) != c.file.GetEpoch()
	stillListed := groupByName(listed)
	for _, s := range c.listed {
		// The controllers forget old removals. The floor is the sequence number from which they
		// have forgotten none. So if s is at or above the floor and is no longer listed, either the
		// answer has its removal, or the controller was rolled back without announcing it. In the
		// first case, selectKept drops s below, because the removal supersedes it.
		isLost := len(stillListed[s.name]) == 0 && answer.Floor != nil && s.doc.Seen >= answer.GetFloor()
		// The listed version bypasses s if it was written after a restore and is based on a version
		// older than s, so that it lacks the changes in s. Another machine can hand such a version
		// back to the controllers.
		isBypassed := slices.ContainsFunc(stillListed[s.name], func(successor secret) bool { return successor.bypasses(s) })
		if wasRestored || isLost || isBypassed {
			kept = append(kept, s)
		}
	}

	if err := c.setListed(listed, restoredAt, epoch); err != nil {
		return err
	}

	// An admin's signed details of the restore can say that a version need not be kept: the admin
	// has discarded it, or the secret was removed before the backup. Drop those versions. Do so
	// only once for each restore, since a controller could later pretend to have lost more.
	// c.file.Followed is the time of the last restore for which this was done.
	if restore.Details != nil && c.file.GetFollowed() != restoredAt {
		kept = slices.DeleteFunc(kept, func(s secret) bool { return isGivenUp(s, restore, len(stillListed[s.name]) > 0) })
		c.file.Followed = restoredAt
	}
	c.setKept(c.selectKept(kept))
	return nil
}

// verifyList verifies encoded documents, which must be sorted by name. It returns the live secrets
// and the removals separately.
func verifyList(versions [][]byte, log *trust.Log, verify func([]byte, *trust.Log) (secret, error)) (listed, removals []secret, _ error) {
	lastName := ""
	for _, raw := range versions {
		s, err := verify(raw, log)
		if err == nil && s.name <= lastName {
			err = errors.New("it is out of order")
		}
		if err != nil {
			return nil, nil, fmt.Errorf("a controller sent a secret that this machine cannot verify (%w)", err)
		}

		lastName = s.name
		if s.doc.Deleted {
			removals = append(removals, s)
		} else {
			listed = append(listed, s)
		}
	}
	return listed, removals, nil
}

// setListed stores verified secrets in c.listed, and decides which of them are doubtful.
//
// It returns errBehind if a version is older than one that this machine has held, since the older
// version could bring back a reader who was removed. "Has held" means that c.file.Newest records
// the version's number, even if the version itself is gone. "Still holds" means that the version
// itself, or a later one, is in c.listed or c.kept.
//
// Two kinds of restore are exceptions to that rule:
//   - A restore that an admin has signed changes restoredAt. This machine then forgets which
//     versions it has held, and accepts older ones.
//   - Any other restore changes only the epoch. An older version is then stored as doubtful if this
//     machine still holds the newer one, and is left out if it does not.
//
// case it is stored as doubtful.
func (c *localCopy) setListed(listed []secret, restoredAt int64, epoch document.Epoch) error {
	log := c.register.Host.Machine.Trust()
	// newest maps a secret's name to a record of the newest version that this machine has held. It
	// starts empty after a restore that an admin has signed.
	newest := map[string]*continuityv1.SecretCopy_Newest{}
	if restoredAt == c.file.GetRestored() {
		maps.Copy(newest, c.file.GetNewest())
	}

	// Leave out an older version that a restore has brought back, unless this machine still holds
	// the newer one.
	held := groupByName(slices.Concat(c.listed, c.kept))
	listed = slices.DeleteFunc(listed, func(s secret) bool {
		seen := newest[s.name].GetSeen()
		isRolledBack := s.doc.Seen < seen && document.EpochOf(seen) < epoch
		return isRolledBack && !slices.ContainsFunc(held[s.name], func(other secret) bool { return other.doc.Seen >= seen })
	})

	var versions [][]byte
	for i := range listed {
		s := &listed[i]
		versions = append(versions, s.raw)
		previous := newest[s.name]
		signer := s.doc.Signer()
		sameAuthor := bytes.Equal(previous.GetAuthor(), signer)
		author, _ := log.Technician(signer)
		switch {
		// A restore that no admin has signed has brought back an older version, and this machine
		// still holds the newer one. newest keeps its record of the newer one.
		case s.doc.Seen < previous.GetSeen() && document.EpochOf(previous.GetSeen()) < epoch:
			s.doubtful = true
			continue
		case s.doc.Seen < previous.GetSeen():
			return errBehind
		// This is the version that the machine already knows, so the earlier verdict stands.
		case s.doc.Seen == previous.GetSeen() && sameAuthor:
			s.doubtful = previous.GetDoubtful()
		default:
			// This machine can tell that an author was entitled to replace a version only if the
			// author is an admin, or wrote the previous version and that version was trusted.
			entitled := previous == nil || author.Admin || sameAuthor && !previous.GetDoubtful()
			s.doubtful = !author.Active(time.Now()) || !entitled
		}
		newest[s.name] = &continuityv1.SecretCopy_Newest{Seen: s.doc.Seen, Author: signer, Doubtful: s.doubtful}
	}

	c.listed = listed
	c.file.Versions = versions
	c.file.Newest = newest
	c.file.Restored = restoredAt
	c.file.Epoch = uint64(epoch)
	return nil
}

// verifySecret verifies and decodes a StoredDocument. A malformed body is no error, but gives a
// secret without readers. That way, one technician's bad document does not block the other secrets,
// and can be removed.
func verifySecret(raw []byte, log *trust.Log) (secret, error) {
	var stored warrenv1.StoredDocument
	if err := proto.Unmarshal(raw, &stored); err != nil {
		return secret{}, err
	}
	version, err := document.Open(&stored, log)
	if err != nil {
		return secret{}, err
	}
	if version.Kind != document.Secret {
		return secret{}, document.ErrInvalid
	}
	return decodeSecret(raw, version), nil
}

func decodeSecret(raw []byte, version *document.Version) secret {
	s := secret{sealedSecret: sealedSecret{&continuityv1.SealedSecret{}, version.Name, version.Customer}, doc: version, raw: raw}
	if err := proto.Unmarshal(version.Body, s.SealedSecret); err != nil || !s.isWellFormed() {
		s.SealedSecret = &continuityv1.SealedSecret{}
	}
	return s
}
