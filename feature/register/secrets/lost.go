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

// Controllers that are restored from a backup lose the newer versions of secrets. A copy keeps
// those, shows them in place of the older ones, and hands them back. It also keeps the removals that
// it sees, so that a restore brings no removed secret back.

// lostSuffix is added to the name of a lost version that somebody has replaced without having seen
// it. No secret can have such a name.
const lostSuffix = ".lost"

// maxAncestors bounds the epochs for which a version names what it has replaced.
const maxAncestors = 16

// title returns the name under which the secret is listed and found.
func (s secret) title() string { return cmp.Or(s.keptAs, s.name) }

// verifyHeld is verifySecret for a version in this machine's own file, whose author a restore may
// have lost.
func verifyHeld(raw []byte, log *trust.Log) (secret, error) {
	s, err := verifySecret(raw, log)
	if !errors.Is(err, document.ErrDenied) { // which is checked after the signature and the body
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

// isNewer reports whether a was written after b. Controllers that begin no epoch at a restore use
// their sequence again, so only the time can tell there.
func (c *localCopy) isNewer(a, b secret) bool {
	if c.file.GetEpoch() == 0 && c.file.GetRestored() != 0 {
		return a.doc.Time.After(b.doc.Time)
	}
	return a.doc.Seen > b.doc.Seen
}

// replaces reports whether a version makes an older one needless: it is a removal, or its author
// has seen the older one.
func (c *localCopy) replaces(newer, older secret) bool {
	self, _ := c.register.Host.Machine.Trust().TechnicianOfNode(c.register.Host.Machine.ID)
	isSameHistory := document.EpochOf(newer.doc.Seen) == document.EpochOf(older.doc.Seen)
	isOwnSinceRestore := newer.doc.Signer().Equal(self.Key) && uint64(document.EpochOf(newer.doc.Seen)) == c.file.GetEpoch()
	hasSeen := isSameHistory || isOwnSinceRestore || newer.descendsFrom(older)
	isSignedLater := newer.doc.Seen > older.doc.Seen // a version's time is only the controller's word
	return isSignedLater && c.isNewer(newer, older) && (hasSeen || newer.doc.Deleted || older.doc.Deleted)
}

// isGivenUp reports whether the admin who signed a restore has discarded a version, or shows that its
// secret was removed before the backup.
func isGivenUp(s secret, restore audit.Resumption, isListed bool) bool {
	if s.doc.Deleted { // the controllers take no removal back after a discard, however old it is
		return !restore.DiscardsSince.IsZero() && !s.doc.Time.After(restore.Time)
	}
	return restore.Discards(s.doc.Time) || !isListed && s.doc.Precedes(restore.Floor)
}

// descendsFrom reports whether s was made from older or from a later version of older's epoch, directly
// or through other versions.
func (s secret) descendsFrom(older secret) bool {
	return slices.ContainsFunc(s.GetAncestors(), func(seen uint64) bool {
		return seen >= older.doc.Seen && document.EpochOf(seen) == document.EpochOf(older.doc.Seen)
	})
}

// bypasses reports whether s was made after a restore, from a version that other had replaced already.
func (s secret) bypasses(other secret) bool {
	epoch := document.EpochOf(other.doc.Seen)
	return document.EpochOf(s.doc.Seen) > epoch && slices.ContainsFunc(s.GetAncestors(), func(seen uint64) bool {
		return seen < other.doc.Seen && document.EpochOf(seen) == epoch
	})
}

// ancestorsOfNext returns the Ancestors of the version that replaces s.
func (s secret) ancestorsOfNext() []uint64 {
	ancestors := slices.DeleteFunc(slices.Clone(s.GetAncestors()), func(seen uint64) bool {
		return document.EpochOf(seen) == document.EpochOf(s.doc.Seen)
	})
	ancestors = append(ancestors, s.doc.Seen)
	return ancestors[max(0, len(ancestors)-maxAncestors):]
}

// stillKept returns the candidates that the controllers do not list, that nothing replaces, and that
// this machine's technician may still see.
func (c *localCopy) stillKept(candidates []secret) (kept []secret) {
	machine := &c.register.Host.Machine
	self, _ := machine.Trust().TechnicianOfNode(machine.ID)
	visible := machine.View.Visible(machine.ID, self.Name)
	knowsRights := machine.View.Now().PolicyErr == nil

	byName := groupByName(slices.Concat(c.secrets, candidates))
	taken := map[[32]byte]bool{}
	for _, s := range c.secrets {
		taken[s.doc.Hash] = true
	}
	for _, s := range candidates {
		isReplaced := slices.ContainsFunc(byName[s.name], func(other secret) bool { return c.replaces(other, s) })
		isHidden := knowsRights && !store.SeesSecretsOf(visible, s.customer)
		if !taken[s.doc.Hash] && !isReplaced && !isHidden {
			kept = append(kept, s)
		}
		taken[s.doc.Hash] = true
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

// handBack offers the controllers the kept versions that are newer than theirs, and reports whether
// they have answered. It drops those of offboarded customers.
func (c *localCopy) handBack(ctx context.Context) bool {
	listed := groupByName(c.secrets)
	var offered [][]byte
	for _, s := range c.kept {
		held := listed[s.name]
		if len(held) == 0 && !s.doc.Deleted || len(held) > 0 && c.isNewer(s, held[0]) {
			offered = append(offered, s.raw)
		}
	}
	if len(offered) == 0 {
		return false
	}

	formerCustomers, err := store.HandBack(ctx, &c.register.Host, nil, offered)
	c.drop(func(s secret) bool { return slices.Contains(formerCustomers, s.customer) && len(listed[s.name]) == 0 })
	return err == nil
}

// drop deletes kept versions, but no removals. The caller holds c.updating.
func (c *localCopy) drop(isUnwanted func(secret) bool) {
	rest := slices.DeleteFunc(slices.Clone(c.kept), func(s secret) bool { return !s.doc.Deleted && isUnwanted(s) })
	if len(rest) < len(c.kept) {
		c.setKept(rest)
		c.save()
	}
}

// forget removes a version that only this machine has.
func (c *localCopy) forget(ctx context.Context, unwanted secret) error {
	select {
	case c.updating <- struct{}{}:
		defer func() { <-c.updating }()
	case <-ctx.Done():
		return ctx.Err()
	}
	c.drop(func(s secret) bool { return s.doc.Hash == unwanted.doc.Hash })
	c.publish()
	return nil
}

// publish makes the newest version of each secret visible, whether it is listed or kept, and the
// other kept versions under names of their own. The caller holds c.updating.
func (c *localCopy) publish() {
	shown := map[string]secret{}
	listedRevision := map[string]uint64{}
	for _, s := range c.secrets {
		s.revision = s.doc.UniqueRevision()
		s.isSinceRestore = uint64(document.EpochOf(s.doc.Seen)) == c.file.GetEpoch()
		shown[s.name] = s
		listedRevision[s.name] = s.revision
	}

	newestFirst := slices.SortedFunc(slices.Values(c.kept), func(a, b secret) int { return cmp.Compare(b.doc.Seen, a.doc.Seen) })
	for _, s := range newestFirst {
		title := c.titleAmong(shown, s)
		shown[title] = s.asKept(title, listedRevision[title])
	}

	latest := &snapshot{confirmed: c.file.GetConfirmed(), unheard: c.unheard}
	latest.hasLost = slices.ContainsFunc(c.kept, func(s secret) bool { return !s.doc.Deleted })
	for _, s := range shown {
		if lost := shown[s.title()+lostSuffix]; lost.doc != nil && !lost.doc.Deleted {
			s.lostAs = lost.title()
		}
		if !s.doc.Deleted {
			latest.secrets = append(latest.secrets, s)
		}
	}
	slices.SortFunc(latest.secrets, func(a, b secret) int { return cmp.Compare(a.title(), b.title()) })
	c.latest.Store(latest)
}

// titleAmong returns a kept version's own name if it is the newest, and otherwise a free one.
func (c *localCopy) titleAmong(shown map[string]secret, s secret) string {
	if other, isTaken := shown[s.name]; !isTaken || c.isNewer(s, other) {
		return s.name
	}
	title := s.name + lostSuffix
	for shown[title].doc != nil {
		title += lostSuffix
	}
	return title
}

// asKept returns a kept version as it is shown. It gets the revision that the controllers have under
// that title, or 0, so that saving it again replaces theirs. No controller vouches for its readers.
func (s secret) asKept(title string, revision uint64) secret {
	s.revision = revision
	s.doubtful = true
	if revision == 0 {
		s.keptAs = title
	}
	return s
}

func (c *localCopy) hasLost() bool {
	latest := c.latest.Load()
	return latest != nil && latest.hasLost
}

func (c *localCopy) problems() []problem.Problem {
	if !c.hasLost() {
		return nil
	}
	return []problem.Problem{{
		Code: problem.SecretsKept, Severity: problem.Warning, Target: problem.Here,
		Summary: "this machine has secrets that a restore has lost, and that the controllers have not taken back",
		Hint:    "if this lasts, warren secrets open and warren secrets set; remove a name that ends in " + lostSuffix + " once you have looked at it",
	}}
}
