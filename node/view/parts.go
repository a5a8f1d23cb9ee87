package view

import (
	"fmt"
	"iter"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
)

// A long trust log arrives in parts: several View messages, of which all but the last have More
// set. Each part is verified and then packed, which means moved from memory into files. Meanwhile
// the cache goes on serving its current snapshot, a value of type Now.

// partSize is how many bytes of a long trust log's entries are sent and verified at once.
const partSize = 1 << 20

// firstPart returns about partSize bytes of entries, and whether more entries follow.
func firstPart(entries iter.Seq[*warrenv1.Statement]) (part []*warrenv1.Statement, more bool) {
	size := 0
	for s := range entries {
		if size >= partSize {
			return part, true
		}
		part = append(part, s)
		size += proto.Size(s)
	}
	return part, false
}

// partialLog is a long trust log whose parts are still arriving. It takes effect only with the last
// part: until then it may lack this machine, or list an admin whom a later part revokes.
type partialLog struct {
	log    *trust.Log // the entries verified so far
	packed *packedLog // their files; nil if none were written
	// prior is the log that was in force when the first part arrived.
	prior *trust.Log
	// inForce is prior plus the parts' revocations, which take effect at once.
	inForce *trust.Log
	// resumed is set if this history comes from a restored controller, and replaces the current
	// history. Local entries that were signed up to that time may be discarded.
	resumed *time.Time
}

// canContinue reports whether the current log is unchanged since the last part. A revocation from
// another sender must apply to the parts too, so after a change they are verified again.
func (p *partialLog) canContinue(log *trust.Log) bool {
	if p == nil || p.log == nil || p.resumed != nil {
		return false
	}
	if log == p.inForce {
		return true
	}
	return p.inForce != nil && log.Head() == p.inForce.Head() && log.Size() == p.inForce.Size()
}

// resumesWith reports whether v is a controller's next part of a replacement history.
func (p *partialLog) resumesWith(v *warrenv1.View) bool {
	if p == nil || p.resumed == nil {
		return false
	}
	return len(v.GetController()) > 0 && len(v.GetEntries()) > 0 && v.GetFromSequence() == p.log.Len()
}

// Verified returns how many entries this machine need not be sent, and the hash of the last. They
// are the entries of the current log, or of the parts that have arrived so far.
func (c *Cache) Verified() (entries uint64, head [32]byte) {
	c.mergeMu.Lock()
	defer c.mergeMu.Unlock()

	log := c.Now().Log
	if c.partial.canContinue(log) {
		log = c.partial.log
	}
	if log == nil {
		return 0, head
	}
	return log.Len(), log.Head()
}

// applyViewInParts returns the snapshot before with the updates of v applied. v may be short, long,
// or one part of a long log. gapErr is ErrGap if the entries were applied, but the edits of
// members' records in v were not, because earlier edits are missing.
func (c *Cache) applyViewInParts(before Now, v *warrenv1.View) (next Now, gapErr, err error) {
	partial := c.partial
	hasEarlierParts := partial.canContinue(before.Log)
	startsBeyondLog := v.GetFromSequence() > 0 && (before.Log == nil || v.GetFromSequence() > before.Log.Len())
	_, long := firstPart(slices.Values(v.GetEntries()))
	continuesParts := hasEarlierParts && startsBeyondLog
	needsParts := long || v.GetMore() || continuesParts

	// Apply a short View directly, and drop any parts that can no longer be continued.
	if len(v.GetEntries()) == 0 || !needsParts {
		if !hasEarlierParts && partial != nil && partial.resumed == nil {
			c.partial = nil
		}
		return c.applyView(before, before.Log, v)
	}

	if !hasEarlierParts {
		partial = &partialLog{log: before.Log, packed: c.packed, prior: before.Log}
	}
	c.partial = nil
	next, gapErr, err = c.verifyParts(partial, before, v)
	switch {
	case err != nil && continuesParts: // the earlier parts may have come from a lying peer
		return before, nil, fmt.Errorf("%w: %s", ErrGap, err.Error())
	case err != nil && hasEarlierParts: // v does not need the earlier parts, so retry without them
		return c.applyViewInParts(before, v)
	case err != nil:
		return before, nil, err
	case v.GetMore(): // wait for the next part
		if before.Log != nil { // revocations take effect at once
			before.Log, _, err = before.Log.Extend(nil, v.GetRevocations())
		}
		c.partial = partial
		partial.inForce = before.Log
		return before, nil, err
	}

	// The log is complete. Carry over the revocations that only the old log has.
	if before.Log != nil {
		next.Log, _, err = next.Log.Extend(nil, Beyond(before.Log, next.Log))
	}
	if err == nil {
		c.packed = partial.packed
	}
	return next, gapErr, err
}

// verifyParts verifies the entries of v part by part, and packs each part before it reads the next.
// Unless v has More set, it returns next with the complete log.
func (c *Cache) verifyParts(partial *partialLog, next Now, v *warrenv1.View) (_ Now, gapErr, err error) {
	part := &warrenv1.View{FromSequence: v.GetFromSequence(), Revocations: v.GetRevocations()}
	for rest := v.GetEntries(); len(rest) > 0; rest = rest[len(part.GetEntries()):] {
		var more bool
		if part.Entries, more = firstPart(slices.Values(rest)); !more && !v.GetMore() {
			break // applyView verifies the log's last part below
		}

		const moreFollows = true
		if partial.log, err = extendLog(c.mesh, partial.log, part, moreFollows); err != nil {
			return next, nil, err
		}
		const keepInMemory = false
		if partial.log, partial.packed, err = c.packIfDue(partial.log, partial.packed, keepInMemory); err != nil {
			return next, nil, err
		}
		part.FromSequence += uint64(len(part.GetEntries()))
	}

	if v.GetMore() {
		return next, nil, nil
	}
	next.Log = partial.log
	return c.applyView(next, partial.prior, v)
}
