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

const (
	// MaxPerAuthor and MaxNamed bound the bytes that silences, searches and report
	// schedules take with their history: one technician's, and everybody's.
	MaxPerAuthor = 1 << 20
	MaxNamed     = 8 << 20
	// ChangesAtOnce and ChangeEvery are how many changes one technician may make at
	// once, and how often in the long run: each stays in the audit log.
	ChangesAtOnce = 1000
	ChangeEvery   = 10 * time.Second
	// Linger is how long a named document is kept after it was deleted or expired.
	Linger = time.Hour

	// framing is what a snapshot takes around one item, at most.
	framing = 24
	// sourcesBucket follows an author's name where their changes of sources and secrets are counted.
	sourcesBucket = " (sources)"
)

// Set is all documents with their history. The zero value is empty.
type Set struct {
	documents       []history // by kind and name
	sequence, floor uint64    // see warrenv1.DocumentSnapshot
	due             map[string]int64
	size            int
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

// Size is how many bytes of a snapshot the set takes, or a little more.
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

// Put gives the set with doc in it, and doc's version. For a version that is there
// already it gives s and nil. now is the leader's stamp.
func (s Set) Put(doc *warrenv1.SignedDocument, log *trust.Log, now time.Time) (Set, *Version, error) {
	v, err := Open(&warrenv1.StoredDocument{Document: doc, Time: now.UnixMilli()}, log)
	if err != nil {
		return s, nil, err
	}
	before := s.History(v.Kind, v.Name)
	if slices.ContainsFunc(before, func(old *Version) bool { return old.Hash == v.Hash }) {
		return s, nil, nil
	}
	if err := s.admit(v, before, log); err != nil {
		return s, nil, err
	}
	h := history{v}
	for _, old := range before[:min(len(before), v.kind.History-1)] {
		h = append(h, old.superseded())
	}
	next := s.with(h)
	next.forget(now)
	// Whoever has made too many jobs can still cancel each.
	if first := v.Kind == JobCancellation && s.cancellation(v.Name) == nil; !first {
		if err := next.count(v, now); err != nil {
			return s, nil, err
		}
	}
	if err := next.room(v); err != nil {
		return s, nil, err
	}
	next.weigh()
	return next, v, nil
}

// admit asks whether v may follow the versions before it.
func (s Set) admit(v *Version, before history, log *trust.Log) error {
	_, admin, err := log.Inviter(v.signer, v.Time)
	if err != nil {
		return err
	}
	if v.byManager {
		if err := admitDelegated(v, before, log); err != nil {
			return err
		}
	}
	revision := uint64(0)
	floor := s.floor
	if len(before) > 0 {
		revision = before[0].Revision
		floor = max(floor, before[0].Seen+1)
	}
	owner := s.owner(v, before)
	switch {
	case v.Revision != revision+1 || v.Seen < floor || v.Seen > s.sequence:
		return fmt.Errorf("%w: %s is at revision %d", ErrStale, v.Title(), revision)
	case v.Deleted && (len(before) == 0 || before[0].Deleted):
		return fmt.Errorf("%w: there is no %s to delete", ErrInvalid, v.Title())
	case v.kind.Of != "" && owner == "":
		return fmt.Errorf("%w: there is no %s %s", ErrInvalid, v.kind.Of, v.Name)
	case v.Kind == KeyProtection && v.Name != v.Author:
		return fmt.Errorf("%w: only %s can say that", ErrDenied, v.Name)
	case owner != "" && !admin && !v.byManager && owner != v.Author:
		return fmt.Errorf("%w: %s belongs to %s", ErrDenied, v.Title(), owner)
	case !v.Deleted && !v.InForce(v.Time):
		return fmt.Errorf("%w: by the leader's clock %s has expired already", ErrInvalid, v.Title())
	case v.Sealed() && (len(v.stored.GetDocument().GetSealed()) == 0 || !slices.ContainsFunc(v.Holders(), log.IsController)):
		return fmt.Errorf("%w: no controller could unseal %s", ErrInvalid, v.Title())
	}
	return nil
}

// owner is who may write v besides admins; empty for anybody.
func (s Set) owner(v *Version, before history) string {
	if v.kind.Of != "" {
		before = s.History(v.kind.Of, v.Name)
	}
	if len(before) == 0 || !v.kind.Job && !before[0].InForce(v.Time) {
		return ""
	}
	return before[0].Author
}

// cancellation is the one that was written after a job's newest version, or nil.
func (s Set) cancellation(name string) *Version {
	job := s.History(Job, name)
	c := s.History(JobCancellation, name)
	if len(job) == 0 || len(c) == 0 || c[0].Seen <= job[0].Seen || c[0].Time.Before(job[0].Time) {
		return nil
	}
	return c[0]
}

// with is the next set: it has h, in a list of documents of its own.
func (s Set) with(h history) Set {
	i, found := s.find(h[0].Kind, h[0].Name)
	rest := s.documents[i:]
	if found {
		rest = rest[1:]
	}
	s.documents = slices.Concat(s.documents[:i], []history{h}, rest)
	s.sequence++
	return s
}

// forget drops named documents that have ended. The floor rises above all their
// headers, so that none can be handed in again.
func (s *Set) forget(now time.Time) {
	then := now.Add(-Linger)
	over := func(v *Version) bool { return v.kind.Named && !v.InForce(then) && v.Time.Before(then) }
	jobs := map[string]bool{}
	for v := range s.Newest() {
		if v.kind.Job && over(v) && (v.Kind == Job || v == s.cancellation(v.Name)) {
			jobs[v.Name] = true
		}
	}
	s.documents = slices.DeleteFunc(s.documents, func(h history) bool {
		ended := over(h[0]) || h[0].kind.Job && jobs[h[0].Name]
		if ended {
			s.floor = max(s.floor, h[0].Seen+1)
		}
		return ended
	})
}

// count is a leaky bucket for each author, kept as the time when it is empty. One
// that is far too full was filled under a wrong clock, and counts no longer.
func (s *Set) count(v *Version, now time.Time) error {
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
	due := maps.Collect(maps.All(s.due))
	maps.DeleteFunc(due, func(name string, t int64) bool {
		return t < at || t > at+2*burst && strings.HasSuffix(name, sourcesBucket) == bulk
	})
	due[author] = max(due[author], at) + ChangeEvery.Milliseconds()
	if due[author] > at+burst {
		return fmt.Errorf("%w by %s", ErrOften, v.Author)
	}
	s.due = due
	return nil
}

// room refuses a set that v has made too large. There is always room for deleting.
func (s Set) room(v *Version) error {
	q := v.kind.quota
	if q == (quota{}) || v.Deleted {
		return nil
	}
	var own, all, documents, ownDocuments int
	for _, h := range s.documents {
		if h[0].kind.quota != q {
			continue
		}
		all += h.size()
		documents++
		if h[0].Author == v.Author {
			own += h.size()
			ownDocuments++
		}
	}
	switch {
	case v.byManager && (own > maxPerManager || ownDocuments > maxDocumentsPerManager):
		return fmt.Errorf("%w: a manager has at most %d, of %d MiB together", ErrFull, maxDocumentsPerManager, maxPerManager>>20)
	case own > q.perAuthor:
		return fmt.Errorf("%w: those of %s take over %d MiB", ErrFull, v.Author, q.perAuthor>>20)
	case all > q.bytes:
		return fmt.Errorf("%w: together they take over %d MiB", ErrFull, q.bytes>>20)
	case q.documents > 0 && documents > q.documents:
		return fmt.Errorf("%w: there are %d already", ErrFull, q.documents)
	}
	return nil
}

func (s *Set) weigh() {
	s.size = 2 * framing
	for _, h := range s.documents {
		s.size += h.size()
	}
	for author := range s.due {
		s.size += len(author) + framing
	}
}

// AddKey gives the set with a statement of Version.Reseal in it; s, where the key
// is not needed.
func (s Set) AddKey(statement *warrenv1.Statement, log *trust.Log) (Set, error) {
	k, err := openKey(statement)
	if err != nil {
		return s, err
	}
	var h history
	if i := slices.IndexFunc(s.documents, func(h history) bool { return h[0].Kind == k.kind && h[0].Hash == k.document }); i >= 0 {
		h = slices.Clone(s.documents[i])
	}
	switch {
	case !log.IsController(k.from) || !log.IsController(holder(k.key)):
		return s, fmt.Errorf("%w: keys pass between controllers only", ErrDenied)
	case len(h) == 0:
		return s, fmt.Errorf("%w: the key is for another version", ErrStale)
	case !h[0].owed(k.from, holder(k.key)):
		return s, nil
	case len(h[0].passed) >= maxPassed:
		return s, fmt.Errorf("%w: it has %d keys", ErrFull, maxPassed)
	}
	v := *h[0]
	v.passed = append(slices.Clone(v.passed), k)
	v.stored = &warrenv1.StoredDocument{
		Document: v.stored.GetDocument(), Time: v.stored.GetTime(), Keys: append(slices.Clone(v.stored.GetKeys()), statement),
	}
	v.size = proto.Size(v.stored)
	h[0] = &v
	next := s.with(h)
	next.weigh()
	return next, nil
}

// Snapshot is the set as it is stored. It is nil before the first document, so
// that older versions go on reading the state.
func (s Set) Snapshot() *warrenv1.DocumentSnapshot {
	if s.sequence == 0 {
		return nil
	}
	m := &warrenv1.DocumentSnapshot{Sequence: s.sequence, Floor: s.floor, Due: s.due}
	for _, h := range s.documents {
		for _, v := range slices.Backward(h) {
			m.Versions = append(m.Versions, v.stored)
		}
	}
	return m
}

// Restore verifies what Snapshot gave.
func Restore(m *warrenv1.DocumentSnapshot, log *trust.Log) (Set, error) {
	if m == nil {
		return Set{}, nil
	}
	s := Set{sequence: m.GetSequence(), floor: m.GetFloor(), due: m.GetDue()}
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
		case i == len(s.documents):
			s.documents = append(s.documents, history{v})
		case found && v.Revision == s.documents[i][0].Revision+1 && len(s.documents[i]) < v.kind.History:
			s.documents[i] = slices.Insert(s.documents[i], 0, v)
		default:
			return Set{}, fmt.Errorf("%w: revision %d of %s is out of place", ErrInvalid, v.Revision, v.Title())
		}
	}
	s.weigh()
	return s, nil
}
