package catchup

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/state"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/view"
)

// A controller that was restored or rolled back fetches the lost end of the trust log from its
// members. This file verifies and compares what they send. The log has two signed hash chains:
// entries, which admit machines and people (counted by Log.Len), and changes, which edit their
// records later (counted by Log.Changed). Revocations stand beside both chains. A position says how
// much of each chain a machine holds, and a.Descends(b) means that a has both chains of b.

// tail is the controller's trust log, extended by the newer entries and changes that one member
// holds. It has been verified.
type tail struct {
	member identity.NodeID
	log    *trust.Log
	policy []byte // the text whose hash is in log
}

var (
	errUnanswered = errors.New("the member did not answer")
	errForked     = errors.New("it does not continue this controller's log")
)

// fetchPartFunc gets the next part of a member's log, which follows the given position.
type fetchPartFunc func(*warrenv1.NewerRequest) (*warrenv1.View, error)

// fetchTail asks for a member's log part by part, and verifies each part before it asks for the
// next. base is the controller's own state.
func fetchTail(base state.View, member identity.NodeID, ask fetchPartFunc) (tail, error) {
	log := base.Log()
	for {
		position := view.Now{Log: log, PolicyText: base.Policy()}.Request()
		part, err := ask(position)
		if err != nil {
			return tail{}, fmt.Errorf("%w: %w", errUnanswered, err)
		}
		if !part.GetMore() || len(part.GetEntries()) == 0 {
			return finishTail(base, tail{member: member, log: log}, part)
		}
		if log, err = log.ExtendPart(part.GetEntries(), part.GetRevocations()); err != nil {
			return tail{}, err
		}
	}
}

// finishTail adds the last part, which has the changes and the policy's text.
func finishTail(base state.View, t tail, last *warrenv1.View) (_ tail, err error) {
	if t.log, _, err = t.log.Extend(last.GetEntries(), last.GetRevocations()); err != nil {
		return tail{}, err
	}

	// Skip the changes that the log has already, after checking that they are the same ones.
	changes := last.GetChanges()
	for from := last.GetFromChange(); len(changes) > 0 && from < t.log.Changed(); from++ {
		if !t.log.ContainsChange(identity.HashOf(changes[0]), from) {
			return tail{}, errForked
		}
		changes = changes[1:]
	}

	// Append the others. ErrRevoked is no failure: the last changes are merely left out if their
	// signer was revoked and nobody has signed on top of them.
	if t.log, err = t.log.Amend(base.Log(), changes...); err != nil && !errors.Is(err, trust.ErrRevoked) {
		return tail{}, err
	}

	// The log has only the policy's hash. Take whichever text matches: the controller's or the
	// member's. Revision 0 means that the log names no policy.
	hash, revision := t.log.Policy()
	for _, text := range [][]byte{base.Policy(), last.GetPolicy()} {
		if revision == 0 || sha256.Sum256(text) == hash {
			t.policy = text
			return t, nil
		}
	}
	return tail{}, fmt.Errorf("it lacks the text of policy revision %d", revision)
}

// extends reports whether the tail has all entries and changes of log, and more.
func (t tail) extends(log *trust.Log) bool { return t.log.Descends(log) && !log.Descends(t.log) }

// beginsBefore reports whether the tail's first entry or first change beyond log was signed before
// moment.
func (t tail) beginsBefore(log *trust.Log, moment time.Time) bool {
	for _, chain := range [][]*warrenv1.Statement{t.log.Entries(log.Len()), t.log.Changes(log.Changed())} {
		if len(chain) > 0 && trust.SignedAt(chain[0]).Before(moment) {
			return true
		}
	}
	return false
}

// checkContinues returns an error if a machine that holds the earlier log would not accept the
// tail.
func (t tail) checkContinues(earlier *trust.Log) error {
	if !t.log.Descends(earlier) {
		return errors.New("the logs have forked")
	}

	// Nothing new may be signed by a technician whom the earlier log has revoked. An admin's change
	// vouches for the changes before it, so of the changes only the last one is checked.
	changes := t.log.Changes(earlier.Changed())
	for _, s := range slices.Concat(t.log.Entries(earlier.Len()), changes[max(0, len(changes)-1):]) {
		for _, signature := range s.GetSignatures() {
			if signer, _ := earlier.Technician(signature.GetKey()); signer.Revoked {
				return fmt.Errorf("%s has signed in one log, and is revoked in the other", signer.Name)
			}
		}
	}
	return nil
}

// disagreementError says that the tails of two members cannot both be true.
type disagreementError struct {
	longer, other identity.NodeID
	cause         error
}

func (e *disagreementError) Error() string { return e.cause.Error() }

// mergeTails returns the longest tail with the revocations of all tails added. It fails if any tail
// disagrees with the longest.
func mergeTails(tails []tail) (tail, *disagreementError) {
	merged := slices.MaxFunc(tails, func(a, b tail) int {
		return cmp.Or(cmp.Compare(a.log.Len(), b.log.Len()), cmp.Compare(a.log.Changed(), b.log.Changed()))
	})

	for _, other := range tails {
		err := merged.checkContinues(other.log)
		if err == nil {
			merged.log, err = addRevocations(merged.log, other.log)
		}
		if err != nil {
			return tail{}, &disagreementError{longer: merged.member, other: other.member, cause: err}
		}
	}
	return merged, nil
}

// addRevocations returns log with the revocations of other. It fails if two admins have revoked
// each other.
func addRevocations(log, other *trust.Log) (*trust.Log, error) {
	missingRevocations := view.Beyond(other, log)
	log, _, err := log.Extend(nil, missingRevocations)
	if err != nil {
		return nil, err
	}

	for _, inOther := range other.Technicians() {
		if inMerged, _ := log.Technician(inOther.Key); inOther.Revoked && !inMerged.Revoked {
			return nil, fmt.Errorf("%s is revoked in only one of the logs", inOther.Name)
		}
	}
	return log, nil
}

// PositionOf returns how many entries and changes the sender of the update v holds.
func PositionOf(v *warrenv1.View) *warrenv1.NewerRequest {
	return &warrenv1.NewerRequest{
		Entries: v.GetFromSequence() + uint64(len(v.GetEntries())),
		Changes: v.GetFromChange() + uint64(len(v.GetChanges())),
	}
}

// Exceeds reports whether position a has more entries or more changes than b.
func Exceeds(a, b *warrenv1.NewerRequest) bool {
	return a.GetEntries() > b.GetEntries() || a.GetChanges() > b.GetChanges()
}

func exceedsLog(position *warrenv1.NewerRequest, log *trust.Log) bool {
	return Exceeds(position, &warrenv1.NewerRequest{Entries: log.Len(), Changes: log.Changed()})
}

// coversPosition reports whether the tail has the newest entry and the newest change that a member
// holds.
func (t tail) coversPosition(position *warrenv1.NewerRequest) bool {
	hasChanges := position.GetChanges() == 0 || t.log.ContainsChange(view.Hash(position.GetLastChange()), position.GetChanges()-1)
	return hasChanges && t.log.Contains(view.Hash(position.GetHead()), position.GetEntries()-1)
}
