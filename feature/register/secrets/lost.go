package secrets

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/consensus/document"
	"warren/consensus/trust"
	"warren/feature/register/store"
	"warren/mesh/identity"
	"warren/node/problem"
)

// Controllers that are restored from a backup lose the newer versions of secrets. A machine's copy
// keeps those versions in localCopy.kept, shows them in place of the older ones, and hands them
// back to the controllers. The copy also keeps the removals that it sees, so that a restore does
// not bring a removed secret back.
//
// Versions are ordered by doc.Seen, the controllers' sequence number at the time of writing. The
// upper bits of that number are the epoch: the period between two restores.

// lostSuffix is appended to the name of a lost version if somebody has replaced that version
// without having seen it. No real secret can have such a name.
const lostSuffix = ".lost"

// maxAncestors limits a version's list of ancestors, which has one entry for each epoch.
const maxAncestors = 16

// displayName returns the name under which the secret is listed and looked up.
func (s secret) displayName() string { return cmp.Or(s.localName, s.name) }

// verifyFromFile is like verifySecret, but for a version from this machine's own file. It also
// accepts an author who is missing from the trust log, since a restore may have lost the author.
func verifyFromFile(raw []byte, log *trust.Log) (secret, error) {
	s, err := verifySecret(raw, log)
	if !errors.Is(err, document.ErrDenied) { // ErrDenied means that the signature and the body have verified
		return s, err
	}

	var stored warrenv1.StoredDocument
	header := &warrenv1.DocumentHeader{}
	if err := proto.Unmarshal(raw, &stored); err != nil {
		return s, err
	}
	statement := stored.GetDocument().GetHeader()
	err = identity.Decode(statement, identity.TypeDocument, header)
	return decodeSecret(raw, &document.Version{
		DocumentHeader: header, Hash: identity.HashOf(statement), Author: "unknown", Time: time.UnixMilli(stored.GetTime()), Body: stored.GetDocument().GetBody(),
	}), err
}

// isNewer reports whether a was written after b. It normally compares sequence numbers. If the
// controllers were restored without starting a new epoch, they reuse those numbers, so it compares
// the times instead.
func (c *localCopy) isNewer(a, b secret) bool {
	if c.file.GetEpoch() == 0 && c.file.GetRestored() != 0 {
		return a.doc.Time.After(b.doc.Time)
	}
	return a.doc.Seen > b.doc.Seen
}

// supersedes reports whether the version newer makes it unnecessary to keep the version older. That
// is so if newer really is newer, and either its author has seen older, or one of the two is a
// removal.
func (c *localCopy) supersedes(newer, older secret) bool {
	self, _ := c.register.Host.Machine.Trust().TechnicianOfNode(c.register.Host.Machine.ID)
	isSameHistory := document.EpochOf(newer.doc.Seen) == document.EpochOf(older.doc.Seen)
	isOwnSinceRestore := newer.doc.Signer().Equal(self.Key) && uint64(document.EpochOf(newer.doc.Seen)) == c.file.GetEpoch()
	hasSeen := isSameHistory || isOwnSinceRestore || newer.descendsFrom(older)

	// Seen is signed, while a version's time is only the controller's claim.
	isSignedLater := newer.doc.Seen > older.doc.Seen
	return isSignedLater && c.isNewer(newer, older) && (hasSeen || newer.doc.Deleted || older.doc.Deleted)
}

// isGivenUp reports whether an admin's signed statement about a restore makes it unnecessary to
// keep s. Either the admin has discarded the version, or the statement shows that the secret was
// removed before the backup. isListed says whether the controllers list a secret of that name.
func isGivenUp(s secret, restore audit.Resumption, isListed bool) bool {
	if s.doc.Deleted { // after a discard, the controllers take back no removal, however old
		return !restore.DiscardsSince.IsZero() && !s.doc.Time.After(restore.Time)
	}
	return restore.Discards(s.doc.Time) || !isListed && s.doc.Precedes(restore.Floor)
}

// descendsFrom reports whether s was derived, directly or through other versions, from older or
// from a later version in older's epoch.
func (s secret) descendsFrom(older secret) bool {
	return slices.ContainsFunc(s.GetAncestors(), func(seen uint64) bool {
		return seen >= older.doc.Seen && document.EpochOf(seen) == document.EpochOf(older.doc.Seen)
	})
}

// bypasses reports whether s was written after a restore, and derived from a version that other had
// already replaced. The changes in other are then missing from s.
func (s secret) bypasses(other secret) bool {
	epoch := document.EpochOf(other.doc.Seen)
	return document.EpochOf(s.doc.Seen) > epoch && slices.ContainsFunc(s.GetAncestors(), func(seen uint64) bool {
		return seen < other.doc.Seen && document.EpochOf(seen) == epoch
	})
}

// ancestorsOfNext returns the Ancestors for the version that replaces s. They are the ancestors of
// s, with s itself as the entry for its epoch.
func (s secret) ancestorsOfNext() []uint64 {
	ancestors := slices.DeleteFunc(slices.Clone(s.GetAncestors()), func(seen uint64) bool {
		return document.EpochOf(seen) == document.EpochOf(s.doc.Seen)
	})
	ancestors = append(ancestors, s.doc.Seen)
	return ancestors[max(0, len(ancestors)-maxAncestors):]
}

// selectKept returns the candidates that still have to be kept, each once. It leaves out versions
// that the controllers list, that another version supersedes, or that this machine's technician may
// no longer see.
func (c *localCopy) selectKept(candidates []secret) (kept []secret) {
	machine := &c.register.Host.Machine
	self, _ := machine.Trust().TechnicianOfNode(machine.ID)
	visible := machine.View.Visible(machine.ID, self.Name)
	knowsRights := machine.View.Now().PolicyErr == nil

	byName := groupByName(slices.Concat(c.listed, candidates))
	seenHashes := map[[32]byte]bool{}
	for _, s := range c.listed {
		seenHashes[s.doc.Hash] = true
	}

	for _, s := range candidates {
		isReplaced := slices.ContainsFunc(byName[s.name], func(other secret) bool { return c.supersedes(other, s) })
		isHidden := knowsRights && !store.SeesSecretsOf(visible, s.customer)
		if !seenHashes[s.doc.Hash] && !isReplaced && !isHidden {
			kept = append(kept, s)
		}
		seenHashes[s.doc.Hash] = true
	}
	return kept
}

func groupByName(secrets []secret) map[string][]secret {
	byName := map[string][]secret{}
	for _, s := range secrets {
		byName[s.name] = append(byName[s.name], s)
	}
	return byName
}

func (c *localCopy) setKept(kept []secret) {
	c.kept = kept
	c.file.Kept = nil
	for _, s := range kept {
		c.file.Kept = append(c.file.Kept, s.raw)
	}
}

// handBack sends the controllers the kept versions that they lack or that are newer than theirs. It
// reports whether it has sent any and got an answer. It drops the kept versions of customers who
// were offboarded.
func (c *localCopy) handBack(ctx context.Context) bool {
	listed := groupByName(c.listed)
	var offered [][]byte
	for _, s := range c.kept {
		onControllers := listed[s.name]
		// Offer a secret that the controllers lack, and any version that is newer than theirs. A
		// removal is needless if they lack the secret.
		if len(onControllers) == 0 && !s.doc.Deleted || len(onControllers) > 0 && c.isNewer(s, onControllers[0]) {
			offered = append(offered, s.raw)
		}
	}
	if len(offered) == 0 {
		return false
	}

	formerCustomers, err := store.HandBack(ctx, &c.register.Host, nil, offered)
	c.dropKept(func(s secret) bool { return slices.Contains(formerCustomers, s.customer) && len(listed[s.name]) == 0 })
	return err == nil
}

// dropKept deletes the unwanted versions from c.kept and from the file. It never deletes a removal.
// The caller holds c.updateLock.
func (c *localCopy) dropKept(isUnwanted func(secret) bool) {
	rest := slices.DeleteFunc(slices.Clone(c.kept), func(s secret) bool { return !s.doc.Deleted && isUnwanted(s) })
	if len(rest) < len(c.kept) {
		c.setKept(rest)
		c.saveFile()
	}
}

// removeLocal removes a version that only this machine has.
func (c *localCopy) removeLocal(ctx context.Context, unwanted secret) error {
	select {
	case c.updateLock <- struct{}{}:
		defer func() { <-c.updateLock }()
	case <-ctx.Done():
		return ctx.Err()
	}

	c.dropKept(func(s secret) bool { return s.doc.Hash == unwanted.doc.Hash })
	c.publishSnapshot()
	return nil
}

// publishSnapshot stores a new snapshot in c.latest. The newest version of each secret appears
// under the secret's name, whether that version is listed or kept. Other kept versions appear under
// names that end in lostSuffix. The caller holds c.updateLock.
func (c *localCopy) publishSnapshot() {
	byDisplayName := map[string]secret{}
	listedRevision := map[string]uint64{}
	for _, s := range c.listed {
		s.revision = s.doc.UniqueRevision()
		s.isSinceRestore = uint64(document.EpochOf(s.doc.Seen)) == c.file.GetEpoch()
		byDisplayName[s.name] = s
		listedRevision[s.name] = s.revision
	}

	newestFirst := slices.SortedFunc(slices.Values(c.kept), func(a, b secret) int { return cmp.Compare(b.doc.Seen, a.doc.Seen) })
	for _, s := range newestFirst {
		displayName := c.chooseDisplayName(byDisplayName, s)
		byDisplayName[displayName] = s.asKept(displayName, listedRevision[displayName])
	}

	latest := &snapshot{confirmed: c.file.GetConfirmed(), missingMachines: c.missingMachines}
	latest.hasLost = slices.ContainsFunc(c.kept, func(s secret) bool { return !s.doc.Deleted })
	for _, s := range byDisplayName {
		if lost := byDisplayName[s.displayName()+lostSuffix]; lost.doc != nil && !lost.doc.Deleted {
			s.lostVersionName = lost.displayName()
		}
		if !s.doc.Deleted {
			latest.secrets = append(latest.secrets, s)
		}
	}

	slices.SortFunc(latest.secrets, func(a, b secret) int { return cmp.Compare(a.displayName(), b.displayName()) })
	c.latest.Store(latest)
}

// chooseDisplayName returns the name under which the kept version s is shown. That is the secret's
// own name if s is the newest version. Otherwise lostSuffix is appended until the name is free.
func (c *localCopy) chooseDisplayName(byDisplayName map[string]secret, s secret) string {
	if other, isTaken := byDisplayName[s.name]; !isTaken || c.isNewer(s, other) {
		return s.name
	}
	name := s.name + lostSuffix
	for byDisplayName[name].doc != nil {
		name += lostSuffix
	}
	return name
}

// asKept prepares a kept version for being shown under displayName. revision is the revision that
// the controllers have under that name, or 0. Saving the secret again then replaces the
// controllers' version. A kept version is always doubtful, because no controller vouches for its
// readers.
func (s secret) asKept(displayName string, revision uint64) secret {
	s.revision = revision
	s.doubtful = true
	if revision == 0 {
		s.localName = displayName
	}
	return s
}

func (c *localCopy) hasLost() bool {
	latest := c.latest.Load()
	return latest != nil && latest.hasLost
}

func (c *localCopy) lostProblems() []problem.Problem {
	if !c.hasLost() {
		return nil
	}
	return []problem.Problem{{
		Code: problem.SecretsKept, Severity: problem.Warning, Target: problem.Here,
		Summary: "this machine has secrets that a restore has lost, and that the controllers have not taken back",
		Hint:    "if this lasts, warren secrets open and warren secrets set; remove a name that ends in " + lostSuffix + " once you have looked at it",
	}}
}
