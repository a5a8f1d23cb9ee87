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
	copyFile = "secrets"
	// fetchEvery is how often an idle machine fetches all secrets although no document has changed,
	// since its rights may have changed.
	fetchEvery = 15 * time.Minute
	// saveEvery is how often the file is written only to record a newer confirmation.
	saveEvery = 5 * time.Minute
)

var (
	errNoController = errors.New("no controller answers")
	errBehind       = errors.New("the controller that answers has older secrets than this machine")
)

// secret is a verified version of a secret. It must not be changed.
type secret struct {
	sealed
	doc *document.Version
	// doubtful says that an honest controller might have refused this version, so its list of
	// readers is not trusted.
	doubtful bool
	// raw is the StoredDocument.
	raw []byte
	// keptAs is the name under which a version is shown that only this machine has, and that no
	// version on the controllers stands for.
	keptAs string
	// lostAs is the keptAs of a version that this one has replaced unknowingly.
	lostAs string
	// isSinceRestore says that the controllers list it, and that it was written after their last restore.
	isSinceRestore bool
	// revision is the unique revision that the controllers have under its title, or 0. Saving the
	// secret replaces that version.
	revision uint64
}

// localCopy is this machine's copy of the secrets.
type localCopy struct {
	register *store.Register
	loading  sync.Once
	latest   atomic.Pointer[snapshot]
	// hasWritten makes the next update ask a controller even if none counts as reachable. One has just
	// taken a version from this machine, and the copy may be its only other place.
	hasWritten atomic.Bool

	// updating is a lock that can be waited for with a context. It is held while the copy is
	// brought up to date, and guards the fields below.
	updating chan struct{}
	file     *continuityv1.SecretCopy
	secrets  []secret // as the controllers list them
	// kept has the versions that a restore has lost, and the removals that this machine has seen.
	kept []secret
	// sequence is the controller's sequence of documents when all secrets were last fetched.
	sequence           uint64
	fetchedAt, savedAt time.Time
	// unheard names the technicians' machines that have not connected since a restore.
	unheard []string
}

// snapshot is the copy after the last update. confirmed is when a controller last confirmed it, in
// Unix milliseconds.
type snapshot struct {
	secrets   []secret
	confirmed int64
	// hasLost says that the controllers lack a version that this machine has.
	hasLost bool
	unheard []string
}

// load reads the file, and starts with an empty copy if the file does not verify.
func (c *localCopy) load() {
	c.updating = make(chan struct{}, 1)
	c.file = &continuityv1.SecretCopy{}
	c.register.LoadKept(copyFile, c.file)
	log := c.register.Host.Machine.Trust()
	for _, raw := range c.file.GetKept() {
		if s, err := verifyHeld(raw, log); err == nil {
			c.kept = append(c.kept, s)
		}
	}

	listed, _, err := verifyList(c.file.GetVersions(), log, verifyHeld)
	if err != nil || c.accept(listed, c.file.GetRestored(), document.Epoch(c.file.GetEpoch())) != nil {
		c.file = &continuityv1.SecretCopy{Kept: c.file.GetKept(), Followed: c.file.GetFollowed()}
	}
	c.publish()
}

// refresh brings the copy up to date as far as the controllers answer, and returns its secrets and
// their freshness. idle says that nobody waits for the result.
func (c *localCopy) refresh(ctx context.Context, idle bool) ([]secret, *registerv1.Freshness) {
	c.loading.Do(c.load)
	stale := errNoController
	wait := directory.OptionalWait
	if idle {
		wait = time.Minute
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	select {
	case c.updating <- struct{}{}:
		stale = c.update(ctx, idle)
		c.publish()
		<-c.updating
	case <-ctx.Done():
	}
	latest := c.latest.Load()
	freshness := &registerv1.Freshness{Confirmed: latest.confirmed, Unheard: latest.unheard}
	if stale != nil {
		freshness.Stale = fault.Of(stale).Message
	}
	return latest.secrets, freshness
}

// update fetches the secrets, and hands back those that the controllers have lost. It returns the
// reason why the copy may be stale, or nil. The caller holds c.updating.
func (c *localCopy) update(ctx context.Context, idle bool) error {
	if !c.hasWritten.Swap(false) && !c.register.Host.Controllers.Reachable() && c.file.GetConfirmed() != 0 {
		return errNoController
	}

	stale := c.fetch(ctx, idle)
	answered := stale == nil || errors.Is(stale, store.ErrAwaitsMembers)
	if answered && c.handBack(ctx) {
		return c.fetch(ctx, false)
	}
	return stale
}

// fetch brings the copy up to date. If idle is set, it usually first asks only whether any document
// has changed.
func (c *localCopy) fetch(ctx context.Context, idle bool) error {
	h := &c.register.Host
	read := controller.Client(h.Controllers, fleetv1connect.NewDocumentStoreServiceClient).Read
	restore := h.Machine.LastRestore()
	restored := restore.UnixMilli()
	request := &fleetv1.ReadDocumentsRequest{Kind: document.Secret, WithDeletions: true}
	onlySequence := idle && time.Since(c.fetchedAt) < fetchEvery && !c.hasLost()
	if onlySequence {
		request.Name = new("-") // no secret has this name, so the answer has only the sequence
	}
	answer, err := read(ctx, request)
	switch {
	case err != nil:
		return errNoController
	case onlySequence && (answer.GetSequence() != c.sequence || restored != c.file.GetRestored()):
		return c.fetch(ctx, false)
	}
	for _, newest := range c.file.GetNewest() {
		if newest.GetSeen() >= answer.GetSequence() && restored == c.file.GetRestored() {
			return errBehind
		}
	}

	c.unheard = catchup.MissingNames(&warrenv1.AwaitedMembers{Missing: answer.GetUnheard()}, h.Machine.Shown())
	changed := false
	if !onlySequence {
		before := proto.CloneOf(c.file)
		if err := c.adopt(answer, restore); err != nil {
			return err
		}
		c.sequence = answer.GetSequence()
		c.fetchedAt = time.Now()
		changed = !proto.Equal(before, c.file)
	}
	c.file.Confirmed = time.Now().UnixMilli()
	if changed || time.Since(c.savedAt) > saveEvery {
		c.save()
	}
	if answer.GetAwaitsMembers() {
		return store.ErrAwaitsMembers
	}
	return nil
}

func (c *localCopy) save() {
	c.register.Keep(copyFile, c.file)
	c.savedAt = time.Now()
}

// adopt makes a controller's list of all secrets the copy. After a restore, it keeps the versions
// that the list lacks.
func (c *localCopy) adopt(answer *fleetv1.ReadDocumentsResponse, restore audit.Resumption) error {
	known := map[string]secret{}
	for _, s := range slices.Concat(c.secrets, c.kept) {
		known[string(s.raw)] = s
	}
	listed, removals, err := verifyList(answer.GetVersions(), c.register.Host.Machine.Trust(), func(raw []byte, log *trust.Log) (secret, error) {
		if s, isKnown := known[string(raw)]; isKnown {
			return s, nil
		}
		return verifySecret(raw, log)
	})
	if err != nil {
		return err
	}

	restored := restore.UnixMilli()
	epoch := document.EpochOf(answer.GetSequence())
	kept := slices.Concat(c.kept, removals)
	wasRestored := restored != c.file.GetRestored() || uint64(epoch) != c.file.GetEpoch()
	stillListed := groupByName(listed)
	for _, s := range c.secrets {
		// Above the floor the list would show a removal, so a secret that is missing there was lost
		// to a rollback that nobody has announced.
		isLost := len(stillListed[s.name]) == 0 && answer.Floor != nil && s.doc.Seen >= answer.GetFloor()
		// A machine can hand back a version that was written on top of an older backup.
		isBypassed := slices.ContainsFunc(stillListed[s.name], func(successor secret) bool { return successor.bypasses(s) })
		if wasRestored || isLost || isBypassed {
			kept = append(kept, s)
		}
	}

	if err := c.accept(listed, restored, epoch); err != nil {
		return err
	}

	if restore.Details != nil && c.file.GetFollowed() != restored {
		kept = slices.DeleteFunc(kept, func(s secret) bool { return isGivenUp(s, restore, len(stillListed[s.name]) > 0) })
		c.file.Followed = restored // once only, since a controller could later pretend to have lost more
	}
	c.setKept(c.stillKept(kept))
	return nil
}

// verifyList verifies stored documents, which have to be sorted by name.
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

// accept makes verified secrets the copy. It refuses a version that is older than one which this
// machine has held, since that could bring back a reader who was removed. A restore that an admin
// has signed, which changes restored, lifts that rule. After any other, which changes only the
// epoch, such a version is doubtful, and is left out unless this machine still has a newer one.
func (c *localCopy) accept(listed []secret, restored int64, epoch document.Epoch) error {
	log := c.register.Host.Machine.Trust()
	newest := map[string]*continuityv1.SecretCopy_Newest{}
	if restored == c.file.GetRestored() {
		maps.Copy(newest, c.file.GetNewest())
	}
	held := groupByName(slices.Concat(c.secrets, c.kept))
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
		case s.doc.Seen < previous.GetSeen() && document.EpochOf(previous.GetSeen()) < epoch:
			s.doubtful = true
			continue
		case s.doc.Seen < previous.GetSeen():
			return errBehind
		case s.doc.Seen == previous.GetSeen() && sameAuthor:
			s.doubtful = previous.GetDoubtful()
		default:
			// Only an admin, or the author of a trusted version, can be known to be entitled to replace it.
			entitled := previous == nil || author.Admin || sameAuthor && !previous.GetDoubtful()
			s.doubtful = !author.Active(time.Now()) || !entitled
		}
		newest[s.name] = &continuityv1.SecretCopy_Newest{Seen: s.doc.Seen, Author: signer, Doubtful: s.doubtful}
	}
	c.secrets = listed
	c.file.Versions = versions
	c.file.Newest = newest
	c.file.Restored = restored
	c.file.Epoch = uint64(epoch)
	return nil
}

// verifySecret verifies and decodes a StoredDocument. A body that cannot be read gives a secret
// without readers, so that one technician's bad document does not block the other secrets, and can
// be removed.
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
	s := secret{sealed: sealed{&continuityv1.SealedSecret{}, version.Name, version.Customer}, doc: version, raw: raw}
	if err := proto.Unmarshal(version.Body, s.SealedSecret); err != nil || !s.wellFormed() {
		s.SealedSecret = &continuityv1.SealedSecret{}
	}
	return s
}
