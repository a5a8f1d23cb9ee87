package document

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
)

// A document is something that a technician signs and the controllers store, such as alert rules or
// a job. It is identified by its kind and, for named kinds, a name. Each Version has the next
// Revision of its document, and in Seen the set's sequence number as the author saw it. Revisions
// restart once a document has been dropped, so it is Seen that keeps old versions from being
// replayed.

const (
	// MaxPerAuthor and MaxNamed limit the bytes that silences, searches and report schedules take
	// with their history: for one technician, and in total.
	MaxPerAuthor = 1 << 20
	MaxNamed     = 8 << 20
	// ChangesAtOnce is the burst, and ChangeEvery the sustained interval, of one technician's
	// changes. They are limited because each change stays in the audit log.
	ChangesAtOnce = 1000
	ChangeEvery   = 10 * time.Second
	// Linger is how long a named document is kept after it was deleted or expired.
	Linger = time.Hour

	// framing is the most bytes that a snapshot adds around one item.
	framing = 24
	// sourcesBucket is appended to an author's name for the separate rate limit on sources and
	// secrets.
	sourcesBucket = " (sources)"
)

// Set is an immutable collection of documents with their history. The zero value is empty.
type Set struct {
	documents     []history        // sorted by kind and name
	sequence      uint64           // counts the changes
	floor         uint64           // the lowest Seen that a new version may have
	bucketEmptyAt map[string]int64 // by author, in Unix milliseconds; see chargeRateLimit
	size          int
}

// history is the kept versions of one document, newest first.
type history []*Version

func (h history) size() (n int) {
	for _, v := range h {
		n += v.size + framing
	}
	return n
}

// Sequence counts the changes that led to the set.
func (s Set) Sequence() uint64 { return s.sequence }

// Size returns how many bytes of a snapshot the set takes, or a little more.
func (s Set) Size() int { return s.size }

// Newest yields the newest version of each document, in force or not, by kind and name.
func (s Set) Newest() iter.Seq[*Version] {
	return func(yield func(*Version) bool) {
		for _, h := range s.documents {
			if !yield(h[0]) {
				return
			}
		}
	}
}

// History lists the kept versions of one document, newest first.
func (s Set) History(kind, name string) []*Version {
	if i, ok := s.find(kind, name); ok {
		return s.documents[i]
	}
	return nil
}

func (s Set) find(kind, name string) (int, bool) {
	return slices.BinarySearchFunc(s.documents, name, func(h history, name string) int {
		return cmp.Or(cmp.Compare(h[0].Kind, kind), cmp.Compare(h[0].Name, name))
	})
}

// Put returns the set with doc added, and doc's version. If the set already has that version, it
// returns s and nil. now is the leader's timestamp.
func (s Set) Put(doc *warrenv1.SignedDocument, log *trust.Log, now time.Time) (Set, *Version, error) {
	v, err := Open(&warrenv1.StoredDocument{Document: doc, Time: now.UnixMilli()}, log)
	if err != nil {
		return s, nil, err
	}

	before := s.History(v.Kind, v.Name)
	if slices.ContainsFunc(before, func(old *Version) bool { return old.Hash == v.Hash }) {
		return s, nil, nil
	}
	if err := s.checkNextVersion(v, before, log); err != nil {
		return s, nil, err
	}

	h := history{v}
	for _, old := range before[:min(len(before), v.kind.History-1)] {
		h = append(h, old.withoutSecrets())
	}
	next := s.withHistory(h)
	next.dropEnded(now)

	// A job's first cancellation is exempt, so that an author at the rate limit can still cancel
	// jobs.
	if isExempt := v.Kind == JobCancellation && s.currentCancellation(v.Name) == nil; !isExempt {
		if err := next.chargeRateLimit(v, now); err != nil {
			return s, nil, err
		}
	}
	if err := next.checkQuota(v); err != nil {
		return s, nil, err
	}

	next.updateSize()
	return next, v, nil
}

// checkNextVersion checks that v may follow the versions before it.
func (s Set) checkNextVersion(v *Version, before history, log *trust.Log) error {
	// Inviter, which serves more than invites, fails if the technician may not sign at that time.
	_, admin, err := log.Inviter(v.signer, v.Time)
	if err != nil {
		return err
	}
	if v.byManager { // not an admin, but in charge of one customer
		if err := checkDelegated(v, before, log); err != nil {
			return err
		}
	}

	revision := uint64(0)
	floor := s.floor
	if len(before) > 0 {
		revision = before[0].Revision
		floor = max(floor, before[0].Seen+1)
	}
	owner := s.ownerOf(v, before)
	mayOverrideOwner := admin || v.byManager

	switch {
	case v.Revision != revision+1 || v.Seen < floor || v.Seen > s.sequence:
		return fmt.Errorf("%w: %s is at revision %d", ErrStale, v.Title(), revision)
	case v.Deleted && (len(before) == 0 || before[0].Deleted):
		return fmt.Errorf("%w: there is no %s to delete", ErrInvalid, v.Title())
	case v.Kind == Request || v.Kind == RequestDecision:
		return s.checkRequestChange(v, log)
	case v.kind.Of != "" && owner == "":
		return fmt.Errorf("%w: there is no %s %s", ErrInvalid, v.kind.Of, v.Name)
	case v.Kind == KeyProtection && v.Name != v.Author:
		return fmt.Errorf("%w: only %s can say that", ErrDenied, v.Name)
	case owner != "" && !mayOverrideOwner && owner != v.Author:
		return fmt.Errorf("%w: %s belongs to %s", ErrDenied, v.Title(), owner)
	case !v.Deleted && !v.InForce(v.Time):
		return fmt.Errorf("%w: by the leader's clock %s has expired already", ErrInvalid, v.Title())
	case v.Sealed() && (len(v.stored.GetDocument().GetSealed()) == 0 || !slices.ContainsFunc(v.Holders(), log.IsController)):
		return fmt.Errorf("%w: no controller could unseal %s", ErrInvalid, v.Title())
	}
	return nil
}

// ownerOf returns the only technician besides admins who may write v, or "" if anybody may.
func (s Set) ownerOf(v *Version, before history) string {
	if v.kind.Of != "" { // an attachment, such as a job's approval, has its parent's owner
		before = s.History(v.kind.Of, v.Name)
	}
	if len(before) == 0 || (!v.kind.Job && !before[0].InForce(v.Time)) {
		return ""
	}
	return before[0].Author
}

// currentCancellation returns the cancellation that was written after a job's newest version, or
// nil.
func (s Set) currentCancellation(name string) *Version {
	job := s.History(Job, name)
	c := s.History(JobCancellation, name)
	if len(job) == 0 || len(c) == 0 {
		return nil
	}
	if c[0].Seen <= job[0].Seen || c[0].Time.Before(job[0].Time) {
		return nil
	}
	return c[0]
}

// withHistory returns the next set, which has h. Its list of documents is a copy, and may be
// modified.
func (s Set) withHistory(h history) Set {
	i, found := s.find(h[0].Kind, h[0].Name)
	rest := s.documents[i:]
	if found {
		rest = rest[1:]
	}

	s.documents = slices.Concat(s.documents[:i], []history{h}, rest)
	s.sequence++
	return s
}

// dropEnded drops the named documents that ended at least Linger ago. It raises the floor above all
// their headers, so that none can be replayed.
func (s *Set) dropEnded(now time.Time) {
	cutoff := now.Add(-Linger)
	hasEnded := func(v *Version) bool { return v.kind.Named && !v.InForce(cutoff) && v.Time.Before(cutoff) }

	// A job is dropped together with its approval and cancellation, which share its name.
	endedJobs := map[string]bool{}
	for v := range s.Newest() {
		if !v.kind.Job || !hasEnded(v) {
			continue
		}
		if v.Kind == Job || v == s.currentCancellation(v.Name) {
			endedJobs[v.Name] = true
		}
	}

	s.documents = slices.DeleteFunc(s.documents, func(h history) bool {
		ended := hasEnded(h[0]) || (h[0].kind.Job && endedJobs[h[0].Name])
		if ended {
			s.floor = max(s.floor, h[0].Seen+1)
		}
		return ended
	})
}

// chargeRateLimit counts v against its author's leaky bucket, which is stored as the time at which
// it is empty. A bucket that is far too full was filled under a wrong clock, and is discarded.
func (s *Set) chargeRateLimit(v *Version, now time.Time) error {
	author := v.Author
	at := now.UnixMilli()
	burst := ChangesAtOnce * ChangeEvery.Milliseconds()
	if v.kind.Job {
		burst = JobsAtOnce * ChangeEvery.Milliseconds()
	}
	bulk := v.Kind == Source || v.Kind == ReceiverSecret
	if bulk { // adopting a large LAN, or applying many secrets, must not hold back a silence
		author += sourcesBucket
		burst = MaxSources * ChangeEvery.Milliseconds()
	}

	// Copy the buckets, since older sets share the map, and drop the empty and the overfull ones.
	emptyAt := maps.Collect(maps.All(s.bucketEmptyAt))
	maps.DeleteFunc(emptyAt, func(name string, t int64) bool {
		isFarTooFull := t > at+2*burst && strings.HasSuffix(name, sourcesBucket) == bulk
		return t < at || isFarTooFull
	})

	emptyAt[author] = max(emptyAt[author], at) + ChangeEvery.Milliseconds()
	if emptyAt[author] > at+burst {
		return fmt.Errorf("%w by %s", ErrOften, v.Author)
	}
	s.bucketEmptyAt = emptyAt
	return nil
}

// checkQuota refuses a set that v has made too large. A deletion is always allowed.
func (s Set) checkQuota(v *Version) error {
	q := v.kind.quota
	if q == (quota{}) || v.Deleted {
		return nil
	}

	var ownBytes, totalBytes, documents, ownDocuments int
	for _, h := range s.documents {
		if h[0].kind.quota != q {
			continue
		}
		totalBytes += h.size()
		documents++
		if h[0].Author == v.Author {
			ownBytes += h.size()
			ownDocuments++
		}
	}

	switch {
	case v.byManager && (ownBytes > maxPerManager || ownDocuments > maxDocumentsPerManager):
		return fmt.Errorf("%w: a manager has at most %d, of %d MiB together", ErrFull, maxDocumentsPerManager, maxPerManager>>20)
	case ownBytes > q.perAuthor:
		return fmt.Errorf("%w: those of %s take over %d MiB", ErrFull, v.Author, q.perAuthor>>20)
	case totalBytes > q.bytes:
		return fmt.Errorf("%w: together they take over %d MiB", ErrFull, q.bytes>>20)
	case q.documents > 0 && documents > q.documents:
		return fmt.Errorf("%w: there are %d already", ErrFull, q.documents)
	}
	return nil
}

func (s *Set) updateSize() {
	s.size = 2 * framing
	for _, h := range s.documents {
		s.size += h.size()
	}
	for author := range s.bucketEmptyAt {
		s.size += len(author) + framing
	}
}

// AddKey returns the set with a key added, which one controller has passed to another so that it
// can decrypt a document's secrets (see Version.Reseal). It returns s if the key is not needed.
func (s Set) AddKey(statement *warrenv1.Statement, log *trust.Log) (Set, error) {
	k, err := verifyPassedKey(statement)
	if err != nil {
		return s, err
	}

	var h history
	if i := slices.IndexFunc(s.documents, func(h history) bool { return h[0].Kind == k.kind && h[0].Hash == k.document }); i >= 0 {
		h = slices.Clone(s.documents[i])
	}
	switch {
	case !log.IsController(k.from) || !log.IsController(recipientOf(k.key)):
		return s, fmt.Errorf("%w: keys pass between controllers only", ErrDenied)
	case len(h) == 0:
		return s, fmt.Errorf("%w: the key is for another version", ErrStale)
	case !h[0].needsKeyPassed(k.from, recipientOf(k.key)):
		return s, nil
	case len(h[0].passedKeys) >= maxPassedKeys:
		return s, fmt.Errorf("%w: it has %d keys", ErrFull, maxPassedKeys)
	}

	v := *h[0]
	v.passedKeys = append(slices.Clone(v.passedKeys), k)
	v.stored = &warrenv1.StoredDocument{
		Document: v.stored.GetDocument(), Time: v.stored.GetTime(), Keys: append(slices.Clone(v.stored.GetKeys()), statement),
	}
	v.size = proto.Size(v.stored)
	h[0] = &v

	next := s.withHistory(h)
	next.updateSize()
	return next, nil
}

// Snapshot returns the set in its stored form. The result is nil before the first document, as in
// the stored snapshots of such a mesh.
func (s Set) Snapshot() *warrenv1.DocumentSnapshot {
	if s.sequence == 0 {
		return nil
	}

	m := &warrenv1.DocumentSnapshot{Sequence: s.sequence, Floor: s.floor, Due: s.bucketEmptyAt}
	for _, h := range s.documents {
		for _, v := range slices.Backward(h) {
			m.Versions = append(m.Versions, v.stored)
		}
	}
	return m
}

// Restore verifies a result of Snapshot, and returns the set.
func Restore(m *warrenv1.DocumentSnapshot, log *trust.Log) (Set, error) {
	if m == nil {
		return Set{}, nil
	}
	s := Set{sequence: m.GetSequence(), floor: m.GetFloor(), bucketEmptyAt: m.GetDue()}
	if s.sequence == 0 || s.floor > s.sequence {
		return Set{}, fmt.Errorf("%w: sequence %d with floor %d", ErrInvalid, s.sequence, s.floor)
	}

	for _, stored := range m.GetVersions() {
		v, err := Open(stored, log)
		if err != nil {
			return Set{}, err
		}
		i, found := s.find(v.Kind, v.Name)
		switch {
		case v.Seen >= s.sequence:
			return Set{}, fmt.Errorf("%w: %s is newer than the set", ErrInvalid, v.Title())
		case i == len(s.documents): // the oldest version of the next document
			s.documents = append(s.documents, history{v})
		case found && v.Revision == s.documents[i][0].Revision+1 && len(s.documents[i]) < v.kind.History:
			s.documents[i] = slices.Insert(s.documents[i], 0, v)
		default:
			return Set{}, fmt.Errorf("%w: revision %d of %s is out of place", ErrInvalid, v.Revision, v.Title())
		}
	}

	s.updateSize()
	return s, nil
}
